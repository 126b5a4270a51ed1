/** One process of the application. It answers each message with the result of a command. */
import { createHash } from 'node:crypto';
import { setImmediate as nextIteration, setTimeout as sleep } from 'node:timers/promises';
import { inspect } from 'node:util';
import { eventually } from '#test/harness/eventually.js';
import { connect } from '../applications/connect.js';
import { SeededRandom } from '../random.js';
import { median } from '../statistics.js';
import { clients, ROWS, type Shape, TEXTS } from './workload.js';

export interface Setup {
  readonly client: keyof typeof clients;
  readonly databaseUrl: string;
  /** Without a `build`, this is the server for the ORM's own cache. */
  readonly cacheUrl: string | undefined;
  readonly build: string | undefined;
  /** The option of `track`. It is true by default. */
  readonly cache?: boolean;
}

export interface Traffic {
  /** `unique` reads with a value that never repeats, so its statement turns itself off. */
  readonly call: 'read' | 'unique' | 'transaction' | 'write' | 'request' | 'request with a write';
  readonly shape: Shape;
  /** The calls cycle through this many keys. Writes change other rows than those that are read. */
  readonly keys: number;
  /** Without it, each key is used once. */
  readonly seconds?: number;
  /** The average rate at which calls start, at random times. Without it, `atOnce` calls are always in flight. */
  readonly perSecond?: number;
  readonly atOnce?: number;
}

export interface Turn {
  readonly perSecond: number;
  readonly calls: number;
  readonly cpuUsPerCall: number;
  readonly medianMs: number;
  readonly p90Ms: number;
  /** The share of the reads that has had each outcome. */
  readonly shares: Readonly<Record<'hit' | 'miss' | 'off' | 'transaction', number>>;
}

export type Commands = Awaited<ReturnType<typeof open>>;

const FIRST_WRITTEN_ID = 20_000;
const READS_PER_REQUEST = 8;
const READS_PER_TRANSACTION = 5;
/** A statement would turn itself off if all its keys missed before the first hit. */
const READS_PER_FILL = 5;
/** Hits from memory never wait for I/O, so an endless series of them would keep the process from renewing its lease. */
const CALLS_PER_ITERATION = 100;

process.once('disconnect', () => process.exit());
process.once('message', async (setup: Setup) => {
  const commands = await open(setup);
  process.on('message', async ([name, traffic]: [keyof Commands, Traffic]) =>
    process.send?.({ result: await commands[name](traffic) }),
  );
  process.send?.('ready');
});

async function open({ client: name, databaseUrl, cacheUrl, build, cache = true }: Setup) {
  const ormCacheUrl = build === undefined ? cacheUrl : undefined;
  const client = await clients[name](databaseUrl, ormCacheUrl);
  const { pool } = client;
  const { followed } = build === undefined ? {} : await connect(cacheUrl as string, databaseUrl, build);
  followed?.track(pool, { cache });
  let [reads, acquisitions] = [0, 0];
  if (ormCacheUrl !== undefined) pool.on('acquire', () => acquisitions++);

  const counts = () => {
    const { served = 0, missed = 0, passedBy = {} } = followed?.stats().cachedQueries ?? {};
    const hit = ormCacheUrl === undefined ? served : reads - acquisitions;
    return {
      reads,
      hit,
      miss: missed,
      off: passedBy['unprofitable'] ?? 0,
      transaction: passedBy['transaction'] ?? 0,
    };
  };
  const read = async (shape: Shape, id: number): Promise<unknown[]> => {
    reads++;
    const rows = await client.read(shape, id);
    if (rows.length !== ROWS[shape])
      throw new Error(`The query "${shape}" has returned ${rows.length} rows.`);
    return rows;
  };
  const write = (id: number) =>
    pool.query('UPDATE users SET visits = visits + 1 WHERE id = $1', [FIRST_WRITTEN_ID + id]);
  const request = async ({ shape, keys }: Traffic, id: number): Promise<void> => {
    for (let n = 0; n < READS_PER_REQUEST; n++) await read(shape, (id * READS_PER_REQUEST + n) % keys);
  };
  const transaction = async ({ shape }: Traffic, id: number): Promise<void> => {
    const connection = await pool.connect();
    await connection.query('BEGIN');
    for (let n = 0; n < READS_PER_TRANSACTION; n++, reads++)
      await connection.query(TEXTS[shape as keyof typeof TEXTS], [id + n]);
    await connection.query('COMMIT');
    connection.release();
  };
  const calls: Record<Traffic['call'], (traffic: Traffic, id: number) => Promise<unknown>> = {
    read: ({ shape }, id) => read(shape, id),
    unique: ({ shape }, id) =>
      pool.query(`${TEXTS[shape as keyof typeof TEXTS]} LIMIT $2`, [id, ROWS[shape] + reads++]),
    transaction,
    write: (_, id) => write(id),
    request,
    'request with a write': (traffic, id) => request(traffic, id).then(() => write(id)),
  };

  /** A process has no hits right after its start, and perhaps none after it has been idle. */
  async function awaitHit({ shape }: Traffic): Promise<void> {
    const before = counts().hit;
    const hasHit = () => read(shape, 0).then(() => cacheUrl === undefined || !cache || counts().hit > before);
    await eventually(hasHit, 'a hit', { intervalMs: 20 });
  }

  return {
    awaitHit,

    async fill(traffic: Traffic): Promise<void> {
      await awaitHit(traffic);
      for (let id = 0; id < traffic.keys; id++)
        for (let n = 0; n < READS_PER_FILL; n++) await read(traffic.shape, id);
    },

    async changeAll({ shape, keys }: Traffic): Promise<void> {
      const ids = Array.from({ length: keys }, (_, id) => id);
      await pool.query(
        `UPDATE ${shape === 'row' ? 'users' : 'teams'} SET visits = visits + 1 WHERE id = ANY ($1)`,
        [ids],
      );
    },

    /** Returns a hash of the rows of all keys, including their types. */
    async digest({ shape, keys }: Traffic): Promise<string> {
      const hash = createHash('sha256');
      for (let id = 0; id < keys; id++) hash.update(inspect(await read(shape, id), { depth: null }));
      return hash.digest('hex');
    },

    async run(traffic: Traffic): Promise<Turn> {
      const call = calls[traffic.call];
      const [before, startMs, startCpu] = [counts(), performance.now(), process.cpuUsage()];
      const latenciesMs = await send(traffic, (id) => call(traffic, id));
      const [{ user, system }, endMs, after] = [process.cpuUsage(startCpu), performance.now(), counts()];
      const share = (of: keyof Turn['shares']) => (after[of] - before[of]) / (after.reads - before.reads);
      return {
        perSecond: (1000 * latenciesMs.length) / (endMs - startMs),
        calls: latenciesMs.length,
        cpuUsPerCall: (user + system) / latenciesMs.length,
        medianMs: median(latenciesMs),
        p90Ms: latenciesMs.sort((a, b) => a - b)[Math.floor(0.9 * latenciesMs.length)],
        shares: {
          hit: share('hit'),
          miss: share('miss'),
          off: share('off'),
          transaction: share('transaction'),
        },
      };
    },
  };
}

const random = new SeededRandom(process.pid);

/** Makes the calls of one turn, and returns their latencies. */
async function send(
  { keys, seconds, perSecond, atOnce = 1 }: Traffic,
  call: (id: number) => Promise<unknown>,
): Promise<number[]> {
  const latenciesMs: number[] = [];
  const endMs = performance.now() + 1000 * (seconds ?? 0);
  let started = 0;
  const timeCall = async (): Promise<void> => {
    const startMs = performance.now();
    await call(started++ % keys);
    latenciesMs.push(performance.now() - startMs);
  };
  const lane = async (): Promise<void> => {
    while (seconds === undefined ? started < keys : performance.now() < endMs) {
      await timeCall();
      if (started % CALLS_PER_ITERATION === 0) await nextIteration();
    }
  };
  const inFlight = perSecond === undefined ? Array.from({ length: atOnce }, lane) : [];
  if (perSecond !== undefined)
    for (let dueMs = performance.now(); dueMs < endMs; dueMs += (2000 * random.fraction()) / perSecond) {
      if (dueMs > performance.now()) await sleep(dueMs - performance.now());
      inFlight.push(timeCall());
    }
  await Promise.all(inFlight);
  return latenciesMs;
}
