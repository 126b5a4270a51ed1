/** The reads of an application process. keys.ts describes the keys. */
import assert from 'node:assert/strict';
import { setTimeout as sleep } from 'node:timers/promises';
import type pg from 'pg';
import type { Cache, Outcome, ReadOptions } from '#layers/client';
import type { FollowedCache } from '#src/postgres/index.js';
import type { Seeded } from '../harness/seeded.js';
import { QUERY_FAILED } from '../postgres/torture/readers.js';
import { type Event, nowMs } from './judge.js';
import {
  drawId,
  GRACE_MS,
  groupTag,
  idIn,
  idsInGroupOf,
  itemKey,
  LONG_TTL_MS,
  pageKey,
  priceKey,
  SHORT_TTL_MS,
  type Table,
  teamKey,
  userKey,
  type Versions,
} from './keys.js';

export interface ReadersOptions {
  readonly name: string;
  readonly cache: Cache;
  readonly followed: FollowedCache;
  readonly pool: pg.Pool;
  readonly random: Seeded;
  readonly record: (event: Event) => void;
}

interface Value {
  readonly key: string;
  readonly versions: Versions;
}

/** What one call passes to the cache. */
interface Call {
  readonly options: ReadOptions;
  readonly loadOne: () => Promise<Value>;
  readonly loadMany: (keys: readonly string[]) => Promise<Map<string, Value>>;
}

/** Returns the versions behind each key. */
type Query = (keys: readonly string[]) => Promise<Versions[]>;

/** Loaders pause after their query, so that writes overtake them and other processes miss the same key. */
const MAX_LOAD_PAUSE_MS = 30;
const VISIT_MS = 100;

export class Readers {
  readonly #options: ReadersOptions;

  constructor(options: ReadersOptions) {
    this.#options = options;
  }

  readRandom(): Promise<Versions> {
    const { random } = this.#options;
    const id = drawId(random);
    return random.pick([
      () => this.item(id),
      () => this.#items(idsInGroupOf(id)),
      () => this.#page(id),
      () => this.#price(id),
      () => this.#user(id),
      () => this.#users([...new Set([id, drawId(random), drawId(random)])]),
      () => this.#team(id),
      () => this.#visit(),
    ])();
  }

  item(id: number, extra: ReadOptions = {}): Promise<Versions> {
    return this.#plain(itemKey(id), LONG_TTL_MS, this.#select('items'), { tags: [groupTag(id)], ...extra });
  }

  #items(ids: readonly number[]): Promise<Versions> {
    const keys = ids.map(itemKey);
    return this.#read(keys, LONG_TTL_MS, this.#select('items'), ({ loadMany, options }) =>
      this.#options.cache.getOrLoadMany(keys, loadMany, { ...options, tags: [groupTag(ids[0])] }),
    );
  }

  #page(id: number): Promise<Versions> {
    const [first, ...others] = idsInGroupOf(id);
    return this.#plain(pageKey(id), LONG_TTL_MS, async () => [
      { ...(await this.item(first)), ...(await this.#items(others)) },
    ]);
  }

  #price(id: number): Promise<Versions> {
    return this.#plain(priceKey(id), SHORT_TTL_MS, this.#select('prices'), {
      staleWhileRevalidate: GRACE_MS,
    });
  }

  #visit(): Promise<Versions> {
    const key = `visit:${Math.floor(nowMs() / VISIT_MS)}`;
    return this.#plain(key, SHORT_TTL_MS, async () => [{}], { tags: [key] });
  }

  #user(id: number): Promise<Versions> {
    return this.#followed(userKey(id), this.#select('users'));
  }

  #users(ids: readonly number[]): Promise<Versions> {
    const keys = ids.map(userKey);
    return this.#read(keys, LONG_TTL_MS, this.#select('users'), ({ loadMany, options }) =>
      this.#options.followed.getOrLoadMany(keys, loadMany, {
        ...options,
        dependsOn: (key) => ({ users: { id: idIn(key) } }),
      }),
    );
  }

  #team(id: number): Promise<Versions> {
    const [first, ...others] = idsInGroupOf(id);
    return this.#followed(teamKey(id), async () => [
      { ...(await this.#user(first)), ...(await this.#users(others)) },
    ]);
  }

  #plain(key: string, ttlMs: number, query: Query, extra: ReadOptions = {}): Promise<Versions> {
    return this.#read([key], ttlMs, query, async ({ loadOne, options }) => [
      await this.#options.cache.getOrLoad(key, loadOne, { ...options, ...extra }),
    ]);
  }

  #followed(key: string, query: Query): Promise<Versions> {
    return this.#read([key], LONG_TTL_MS, query, async ({ loadOne, options }) => [
      await this.#options.followed.getOrLoad(key, loadOne, options),
    ]);
  }

  /** Records the loads and results of one call, and returns the versions of all its values. */
  async #read(
    keys: readonly string[],
    ttlMs: number,
    query: Query,
    call: (call: Call) => Promise<(Value | undefined)[]>,
  ): Promise<Versions> {
    const { name: source, random, record } = this.#options;
    const outcomes = new Map<string, Outcome>();
    const startMs = nowMs();
    const load = async (missing: readonly string[]): Promise<Value[]> => {
      for (const key of missing) record({ kind: 'load', source, key, startMs, endMs: nowMs(), ttlMs });
      const versions = await query(missing);
      await sleep(random.below(MAX_LOAD_PAUSE_MS));
      return missing.map((key, at) => ({ key, versions: versions[at] }));
    };
    const values = await call({
      options: { ttl: ttlMs, onOutcome: (outcome, key) => void outcomes.set(key, outcome) },
      loadOne: async () => (await load(keys))[0],
      loadMany: async (missing) => new Map((await load(missing)).map((value) => [value.key, value])),
    });
    const endMs = nowMs();
    const all: Versions = {};
    for (const [at, key] of keys.entries()) {
      const value = values[at];
      if (value?.key !== key) assert.fail(`A read of ${key} has returned ${JSON.stringify(value)}.`);
      record({
        kind: 'read',
        source,
        key,
        startMs,
        endMs,
        outcome: outcomes.get(key),
        versions: value.versions,
      });
      Object.assign(all, value.versions);
    }
    return all;
  }

  #select(table: Table): Query {
    return async (keys) => {
      const ids = keys.map(idIn);
      const { rows } = await this.#options.pool
        .query(`SELECT id, version FROM ${table} WHERE id = ANY ($1)`, [ids])
        .catch((error: Error) => Promise.reject(new Error(`${QUERY_FAILED}: ${error.message}`)));
      return ids.map((id) => ({ [`${table}:${id}`]: rows.find((row) => row.id === id).version }));
    };
  }
}
