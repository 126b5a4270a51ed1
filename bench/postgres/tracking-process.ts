/** Runs one kind of call, either with a tracked pool or with `dependsOn`. It answers each message with the CPU time of a call, in µs. */
import { setImmediate } from 'node:timers/promises';
import pg from 'pg';
import type { FollowedContext } from '#src/postgres/index.js';
import { type Connections, connect, USERS } from './application.js';

export interface Task extends Connections {
  readonly call:
    | 'hit'
    | 'miss of one row'
    | 'miss of a join'
    | 'query outside of loaders'
    | 'query beside a running loader';
  readonly atOnce: number;
  readonly isTracked: boolean;
}

const TURN_MS = 50;
const CALLS_PER_STEP = 50;
const HOT_KEYS = 1_000;
const ROW = 'SELECT * FROM users WHERE id = $1';
/** The column `visits` stands in for a foreign key. */
const JOIN = 'SELECT u.*, o.name AS other FROM users u JOIN users o ON o.id = u.visits WHERE u.id = $1';

process.once('disconnect', () => process.exit());
process.once('message', async (task: Task) => {
  const { isTracked, atOnce } = task;
  const { cache, followed } = await connect(task);
  const pool = new pg.Pool({ connectionString: task.databaseUrl });
  if (isTracked) followed.track(pool);

  const query = (n: number): Promise<unknown> => pool.query(ROW, [n % USERS]);
  const read = (text: string, n: number): Promise<unknown> => {
    const id = n % USERS;
    const load = async (ctx: FollowedContext): Promise<unknown> => {
      const [row] = (await pool.query(text, [id])).rows;
      if (!isTracked && text === JOIN) ctx.dependsOn({ users: { id: row.visits } });
      return row;
    };
    return followed.getOrLoad(
      `${process.pid}:${n}`,
      load,
      isTracked ? { ttl: '1d' } : { ttl: '1d', dependsOn: { users: { id } } },
    );
  };
  const call = {
    hit: (n: number) => read(ROW, n % HOT_KEYS),
    'miss of one row': (n: number) => read(ROW, n),
    'miss of a join': (n: number) => read(JOIN, n),
    'query outside of loaders': query,
    'query beside a running loader': query,
  }[task.call];
  if (task.call === 'query beside a running loader')
    void followed.getOrLoad(`${process.pid}`, () => new Promise(() => {}), { hardTimeout: '1h' });

  let count = 0;
  process.on('message', async () => {
    const [first, start] = [count, process.cpuUsage()];
    for (const endMs = performance.now() + TURN_MS; performance.now() < endMs; await setImmediate())
      for (let done = 0; done < CALLS_PER_STEP; done += atOnce)
        await (atOnce === 1
          ? call(count++)
          : Promise.all(Array.from({ length: atOnce }, () => call(count++))));
    if (task.call.startsWith('miss')) await cache.settled();
    const { user, system } = process.cpuUsage(start);
    const { untrustedReads, impreciseQueries } = followed.stats();
    if (untrustedReads + impreciseQueries.length > 0)
      throw new Error(`${task.call}: the values do not depend on single rows.`);
    process.send?.((user + system) / (count - first));
  });
  process.send?.('ready');
});
