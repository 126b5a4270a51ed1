/**
 * The reads of an application process. Each value holds the versions of the subjects that its loader has seen. A process either
 * lists all dependencies, or tracks its pool and lists none. Both kinds use the same keys, and build on each other's values.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import pg from 'pg';
import type { Outcome } from '#layers/client';
import type { DependsOn, FollowedCache, FollowedReadOptions } from '#src/postgres/index.js';
import { nowNs } from '../../harness/rows.js';
import type { Seeded } from '../../harness/seeded.js';
import { MAX_LAG_MS, type Read } from './history.js';
import {
  currentSignup,
  drawUser,
  QUIET_ROWS,
  QUIET_TABLES,
  RESTING_USER,
  TEAMS,
  WRITTEN_ROWS,
} from './schema.js';

/** The errors of queries are expected during faults. They are recognized by their message, because the cache stores them. */
export const QUERY_FAILED = 'The query has failed';

export const TRACKED_KINDS = ['single', 'join', 'batch', 'page'] as const;
export type TrackedKind = (typeof TRACKED_KINDS)[number];

export const USER_AND_TEAM = `SELECT versions_of($1::text[] || ARRAY(
  SELECT 'teams:' || t.id FROM users u JOIN teams t ON t.id = u.team_id WHERE u.id = $2))`;

const CONNECTIONS = 4;
const BATCH_KEYS = 4;
/** This share of the tracked calls reads users that never change, so even a slow process finds each kind of value cached. */
const RESTING_SHARE = 0.15;
/** Some loaders pause after their query, so that commits overtake them. A few take longer than `maxLag`. */
const DELAYS = { share: 0.2, maxMs: 20, longShare: 0.002, longMs: 1.5 * MAX_LAG_MS };
const REVALIDATED = { ttl: 200, staleWhileRevalidate: '1h' } as const;

export interface Value {
  readonly versions: Readonly<Record<string, number>>;
  readonly loadedNs: number | undefined;
  /** It is set if a tracked loader has returned the value. */
  readonly tracked?: { readonly kind: TrackedKind; readonly returnedNs: number };
}

type Options = Pick<FollowedReadOptions, 'onOutcome'>;
/** The values of one call, by their keys. */
type Values = Record<string, Value>;

export class Readers {
  /** The kinds of tracked values that were served for longer than one that is not followed can be. */
  readonly keptKinds = new Set<TrackedKind>();
  readonly #isTracked: boolean;
  readonly #followed: FollowedCache<Value>;
  readonly #pool: pg.Pool;
  readonly #random: Seeded;

  constructor(followed: FollowedCache<Value>, url: string, random: Seeded, isTracked: boolean) {
    this.#followed = followed;
    this.#pool = new pg.Pool({ connectionString: url, max: CONNECTIONS })
      .on('error', () => {})
      .on('connect', (client) => client.on('error', () => {}));
    this.#random = random;
    this.#isTracked = isTracked;
    // The function hides the table of versions, so a value depends only on the rows that its query names.
    if (isTracked) followed.track(this.#pool, { functions: { versions_of: {} } });
  }

  /** Makes one random call. */
  async read(name: string, count: (outcome: Outcome) => void): Promise<Read[]> {
    const outcomes = new Map<string, Outcome>();
    const onOutcome = (outcome: Outcome, key: string): void => {
      outcomes.set(key, outcome);
      count(outcome);
    };
    const startNs = nowNs();
    const values = await this.#call({ onOutcome });
    const endNs = nowNs();
    for (const { tracked } of Object.values(values))
      if (tracked !== undefined && startNs - tracked.returnedNs > MAX_LAG_MS * 1e6)
        this.keptKinds.add(tracked.kind);
    return Object.entries(values).flatMap(([key, { versions, loadedNs }]) => {
      const source = `${name}: ${key} (${outcomes.get(key)})`;
      return Object.entries(versions).map(([subject, version]) => {
        return { subject, version, startNs, endNs, loadedNs, source };
      });
    });
  }

  #call(options: Options): Promise<Values> {
    const random = this.#random;
    const isResting = this.#isTracked && random.chance(RESTING_SHARE);
    const [id, ...others] = Array.from({ length: 1 + BATCH_KEYS }, (_, at) =>
      isResting ? RESTING_USER + at : drawUser(random),
    );
    const row = (table: string, rows: number): Promise<Values> => {
      const id = random.below(rows);
      return this.#single(`${table}:${id}`, { [table]: { id } }, options);
    };
    return random.pick([
      () => this.#single(`users:${id}`, { users: { id } }, options),
      () =>
        this.#single(`users:${id}`, { users: { id } }, { ...options, ...REVALIDATED }, `revalidated:${id}`),
      () => this.#single(`orders:${id}`, { orders: { user_id: id } }, options),
      () =>
        random.chance(0.3) ? this.#single('settings', { settings: true }, options) : row('teams', TEAMS),
      () => row(random.pick(QUIET_TABLES), QUIET_ROWS),
      // Loaders ignore flags, so only they show whether a write has waited for its confirmation.
      () => row('counters', WRITTEN_ROWS),
      () => this.#signup(currentSignup() + 2 - random.below(8), options),
      () => this.#profile(id, options),
      () => this.#page(id, options),
      () => this.#batch(others, options),
    ])();
  }

  async #single(subject: string, dependsOn: DependsOn, options: Options, key = subject): Promise<Values> {
    return {
      [key]: await this.#followed.getOrLoad(
        key,
        () => this.#load([subject]),
        this.#listing(options, dependsOn),
      ),
    };
  }

  /** The absence of the row is cached with `notFound`. */
  async #signup(id: number, options: Options): Promise<Values> {
    const key = `signups:${id}`;
    const value = await this.#followed.getOrLoad(
      key,
      async (ctx) => {
        const loaded = await this.#load([key]);
        return loaded.versions[key] === 0 ? ctx.notFound() : loaded;
      },
      this.#listing(options, { signups: { id } }),
    );
    return { [key]: value ?? { versions: { [key]: 0 }, loadedNs: undefined } };
  }

  /** The team is a dependency that only the query reveals. */
  async #profile(id: number, options: Options): Promise<Values> {
    const key = `profile:${id}`;
    const value = await this.#followed.getOrLoad(
      key,
      async (ctx) => {
        if (this.#isTracked)
          return this.#mark('join', await this.#select(USER_AND_TEAM, [`users:${id}`], id));
        const [user] = await this.#query('SELECT team_id FROM users WHERE id = $1', id);
        if (user === undefined) return this.#load([`users:${id}`]);
        const loaded = await this.#load([`users:${id}`, `teams:${user['team_id']}`]);
        ctx.dependsOn({ teams: { id: user['team_id'] } });
        return loaded;
      },
      this.#listing(options, { users: { id } }),
    );
    return { [key]: value };
  }

  /** A page has no dependencies of its own. It consists of other followed reads. */
  async #page(id: number, options: Options): Promise<Values> {
    const key = `page:${id}`;
    const load = async (): Promise<Value> => {
      const loadedNs = nowNs();
      const parts = await Promise.all([
        this.#profile(id, {}),
        this.#single(`orders:${id}`, { orders: { user_id: id } }, {}),
      ]);
      const versions = parts.flatMap((part) => Object.values(part)).map((value) => value.versions);
      return this.#mark('page', { versions: Object.assign({}, ...versions), loadedNs });
    };
    return { [key]: await this.#followed.getOrLoad(key, load, options) };
  }

  /** A batch shares its keys with the single reads. */
  async #batch(ids: readonly number[], options: Options): Promise<Values> {
    const keys = [...new Set(ids.map((id) => `users:${id}`))];
    const load = async (missing: readonly string[]): Promise<Map<string, Value>> => {
      const loaded = await this.#load(missing);
      return new Map(missing.map((key) => [key, { ...loaded, versions: { [key]: loaded.versions[key] } }]));
    };
    const dependsOn = (key: string): DependsOn => ({ users: { id: key.split(':')[1] } });
    const values = await this.#followed.getOrLoadMany(keys, load, this.#listing(options, dependsOn));
    return Object.fromEntries(keys.map((key, at) => [key, values[at] as Value]));
  }

  #listing<D>(options: Options, dependsOn: D): Options & { dependsOn?: D } {
    return this.#isTracked ? options : { ...options, dependsOn };
  }

  #mark(kind: TrackedKind, value: Value): Value {
    return this.#isTracked ? { ...value, tracked: { kind, returnedNs: nowNs() } } : value;
  }

  /** A tracked loader also reads the rows that the subjects stand for, which must belong to one table. */
  async #load(subjects: readonly string[]): Promise<Value> {
    if (!this.#isTracked) return this.#select('SELECT versions_of($1)', subjects);
    const [table] = subjects[0].split(':');
    const all = `SELECT versions_of($1), count(*) FROM ${table}`;
    if (table === 'settings') return this.#mark('single', await this.#select(all, subjects));
    const ids = subjects.map((subject) => subject.split(':')[1]);
    const text = `${all} WHERE ${table === 'orders' ? 'user_id' : 'id'} = ANY ($2)`;
    return this.#mark(ids.length > 1 ? 'batch' : 'single', await this.#select(text, subjects, ids));
  }

  async #select(text: string, ...values: unknown[]): Promise<Value> {
    const loadedNs = nowNs();
    const [{ versions_of: versions }] = await this.#query(text, ...values);
    if (this.#random.chance(DELAYS.longShare)) await sleep(DELAYS.longMs);
    else if (this.#random.chance(DELAYS.share)) await sleep(this.#random.below(DELAYS.maxMs));
    return { versions, loadedNs };
  }

  async #query(text: string, ...values: unknown[]): Promise<pg.QueryResultRow[]> {
    try {
      return (await this.#pool.query(text, values)).rows;
    } catch (error) {
      throw new Error(`${QUERY_FAILED}: ${(error as Error).message}`);
    }
  }
}
