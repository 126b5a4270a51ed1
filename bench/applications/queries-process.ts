/** Sends the queries of one row of the table in queries.ts. It answers each message once it has carried out that step. */
import pg from 'pg';
import { median } from '../statistics.js';
import { connect } from './connect.js';
import { inLanes } from './side.js';

export type Way = 'plain' | 'server hit' | 'near hit' | 'miss' | 'off';

export interface Step {
  /** Only the CPU time of `read` is measured. `count` then answers with its `Outcome`, and `write` with the median duration. */
  readonly action: 'prepare' | 'read' | 'count' | 'write';
  readonly shape: keyof typeof TEXTS;
  readonly atOnce: number;
}

export interface Outcome {
  readonly calls: number;
  /** The calls that have taken the way that is to be measured. */
  readonly asIntended: number;
}

/** The limit never cuts a result. It is the value that never repeats when a statement is to turn itself off. */
const TEXTS = {
  row: 'SELECT * FROM users WHERE id = $1 LIMIT $2',
  join: 'SELECT u.*, t.name AS team FROM teams t JOIN users u ON u.team_id = t.id WHERE t.id = $1 LIMIT $2',
};
const LIMIT = 100;
/** With this many keys, none of them is hot. */
const KEYS = 1_000;
/** Misses are reloads of keys of their own, after a change. Hits in between keep the statement from turning itself off. */
const MISSED_KEYS = Array.from({ length: 250 }, (_, n) => KEYS + n);
const HITS_PER_MISS = 4;
const WRITES = 50;
const WRITTEN_ID = 20_000;

process.once('disconnect', () => process.exit());
process.once(
  'message',
  async ({ way, cacheUrl, databaseUrl }: { way: Way; cacheUrl: string; databaseUrl: string }) => {
    const pool = new pg.Pool({ connectionString: databaseUrl, idleTimeoutMillis: 0 });
    const connected =
      way === 'plain'
        ? undefined
        : await connect(cacheUrl, databaseUrl, way === 'server hit' ? { near: false } : {});
    connected?.followed.track(pool, { cache: true });
    const keys = way === 'miss' ? MISSED_KEYS : Array.from({ length: KEYS }, (_, n) => n);
    const warmShapes = new Set<string>();
    let limit = LIMIT;
    let intendedBefore = 0;

    const read = ({ shape, atOnce }: Step, ids: readonly number[]): Promise<void> =>
      inLanes(ids, atOnce, (id) => pool.query(TEXTS[shape], [id, way === 'off' ? ++limit : LIMIT]));
    const countIntended = (): number => {
      const { cachedQueries } = connected?.followed.stats() ?? {};
      if (way === 'near hit') return connected?.cache.stats().nearHits ?? 0;
      if (way === 'off') return cachedQueries?.passedBy['unprofitable'] ?? 0;
      return cachedQueries?.[way === 'miss' ? 'missed' : 'served'] ?? 0;
    };
    const actions = {
      async prepare(step: Step) {
        if (way === 'miss') {
          for (let n = 0; n < HITS_PER_MISS; n++) await read(step, keys);
          const table = step.shape === 'row' ? 'users' : 'teams';
          await pool.query(`UPDATE ${table} SET visits = visits + 1 WHERE id = ANY ($1)`, [keys]);
        } else if (!warmShapes.has(step.shape)) {
          // A statement would turn itself off if all keys missed before the first hit.
          for (const id of keys)
            await read({ ...step, atOnce: 1 }, way.endsWith('hit') ? [id, id, id, id] : [id]);
        }
        warmShapes.add(step.shape);
        intendedBefore = countIntended();
      },
      read: (step: Step) => read(step, keys),
      count: (): Outcome => ({
        calls: keys.length,
        asIntended: way === 'plain' ? keys.length : countIntended() - intendedBefore,
      }),
      async write() {
        const durationsMs: number[] = [];
        while (durationsMs.length < WRITES) {
          const startMs = performance.now();
          await pool.query('UPDATE users SET visits = visits + 1 WHERE id = $1', [WRITTEN_ID]);
          durationsMs.push(performance.now() - startMs);
        }
        return median(durationsMs);
      },
    };
    process.on('message', async (step: Step) => process.send?.((await actions[step.action](step)) ?? 'done'));
    process.send?.('ready');
  },
);
