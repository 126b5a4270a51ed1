/**
 * Changes rows at a steady pace, and has the application processes invalidate them. Like an outbox, it retries each invalidation
 * until one process has had it acknowledged, so a killed process leaves no stale value behind.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import pg from 'pg';
import type { Seeded } from '../harness/seeded.js';
import type { Application } from './application.js';
import type { Journal } from './journal.js';
import { type Change, type Judge, nowMs } from './judge.js';
import {
  BUILT_KEYS,
  drawId,
  GRACE_MS,
  idsInGroupOf,
  itemKey,
  pageKey,
  priceKey,
  type Table,
  teamKey,
  userKey,
} from './keys.js';
import type { Method } from './worker.js';

interface Write {
  /** With `maxLag`, nobody calls the cache. */
  readonly method: Method | 'maxLag';
  readonly weight: number;
  readonly table: Table;
  readonly keysOf: (id: number) => string[];
}

const groupKeys = (id: number): string[] => [pageKey(id), ...idsInGroupOf(id).map(itemKey)];
const followedKeys = (id: number): string[] => [userKey(id), teamKey(id)];

const WRITES: readonly Write[] = [
  { method: 'delete', weight: 15, table: 'prices', keysOf: (id) => [priceKey(id)] },
  { method: 'expire', weight: 15, table: 'prices', keysOf: (id) => [priceKey(id)] },
  { method: 'deleteMany', weight: 20, table: 'items', keysOf: (id) => [pageKey(id), itemKey(id)] },
  { method: 'deleteByTag', weight: 15, table: 'items', keysOf: groupKeys },
  // This one is rare, because it empties the near cache of its process, and deletes all values that are built from others.
  {
    method: 'deleteByPrefix',
    weight: 1,
    table: 'items',
    keysOf: (id) => [...new Set([...groupKeys(id), ...BUILT_KEYS])],
  },
  { method: 'caughtUp', weight: 20, table: 'users', keysOf: followedKeys },
  { method: 'maxLag', weight: 14, table: 'users', keysOf: followedKeys },
];
const WEIGHTED_WRITES = WRITES.flatMap((write) => Array<Write>(write.weight).fill(write));

const DEFAULT_MAX_LAG_MS = 5_000;
const WRITE_MS = 130;
const RETRY_MS = 250;
const MAX_WRITES_IN_FLIGHT = 100;

export interface WritersOptions {
  readonly databaseUrl: string;
  readonly application: Application;
  readonly judge: Judge;
  readonly journal: Journal;
  readonly random: Seeded;
  readonly pace: number;
}

export class Writers {
  readonly #options: WritersOptions;
  readonly #pool: pg.Pool;
  readonly #inFlight = new Set<Change>();

  constructor(options: WritersOptions) {
    this.#options = options;
    this.#pool = new pg.Pool({ connectionString: options.databaseUrl }).on('error', () => {});
    setInterval(() => this.#inFlight.size < MAX_WRITES_IN_FLIGHT && this.#write(), WRITE_MS / options.pace);
  }

  /** Returns true if all writes that began before this time have finished. */
  hasFinished(ms: number): boolean {
    return [...this.#inFlight].every(({ startMs }) => startMs > ms);
  }

  async #write(): Promise<void> {
    const { application, judge, journal, random } = this.#options;
    const { method, table, keysOf } = random.pick(WEIGHTED_WRITES);
    const id = drawId(random);
    const graceMs = method === 'expire' ? GRACE_MS : 0;
    const change: Change = {
      row: `${table}:${id}`,
      method,
      keys: keysOf(id),
      graceMs,
      version: 0,
      startMs: nowMs(),
      endMs: Number.POSITIVE_INFINITY,
    };
    judge.addChange(change);
    this.#inFlight.add(change);
    change.version = await retry(() => this.#raiseVersion(table, id));
    if (table === 'users') change.endMs = nowMs() + DEFAULT_MAX_LAG_MS;
    if (method !== 'maxLag')
      change.endMs = Math.min(change.endMs, await retry(() => application.order(method, id)));
    this.#inFlight.delete(change);
    journal.count(`Writes, ${method}`);
  }

  #raiseVersion(table: Table, id: number): Promise<number | undefined> {
    return this.#pool
      .query(`UPDATE ${table} SET version = version + 1 WHERE id = $1 RETURNING version`, [id])
      .then(
        ({ rows }) => rows[0].version,
        () => undefined,
      );
  }
}

async function retry(attempt: () => Promise<number | undefined>): Promise<number> {
  for (; ; await sleep(RETRY_MS)) {
    const result = await attempt();
    if (result !== undefined) return result;
  }
}
