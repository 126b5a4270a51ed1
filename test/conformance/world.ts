/**
 * What the suite of engines works with.
 *
 *   stage.client()       an engine with a host of its own, like another process
 *   client.woken(key)    resolves when that was reported
 *   world.plain(...)     any other program at the same server, if there is one
 *
 * Nothing sleeps: a wait ends when its condition holds, or fails after a minute. The world moves the time of leases
 * and lifetimes, or waits if it cannot move its server's clock.
 */
import assert from 'node:assert/strict';
import { ClientError, jsonSerializer } from '#layers/client';
import {
  type Answer,
  type Engine,
  type EngineListener,
  type EngineOptions,
  type Payload,
  type ReadMode,
  returnAnswer,
} from '#src/client/drivers/engine.js';
import { eventually } from '../harness/eventually.js';

/** For calls that must not fail on a busy machine. */
export const DEADLINE_MS = 10_000;
/** For leases that must not end. */
const LONG_LEASE_MS = 30_000;

export interface EngineWorld {
  /** Another client of the cache. */
  connect(options: EngineOptions, host: EngineListener): Engine;
  /** Lets this time pass for leases and lifetimes. */
  pass(ms: number): Promise<void>;
  /** Runs a command as another client of the server. Resolves to its reply, bulks as text. */
  readonly plain?: (...words: string[]) => Promise<unknown>;
  /** To the server. */
  readonly network?: {
    /** Nothing passes, and no connection ends. */
    hang(): void;
    resume(): void;
    /** All connections end; new ones can be made. */
    cut(): void;
  };
  stop(): Promise<void>;
}

/** Where engines may differ. */
export interface EngineTraits {
  /** A client that closes frees its leases at once. */
  readonly freesOnClose: boolean;
  /** A plain GET returns the value as it was encoded. */
  readonly readsPlainly: boolean;
  /** It can report changes: `tracks`. */
  readonly tracks: boolean;
}

interface Told {
  readonly what: 'woken' | 'invalidated' | 'unsound' | 'reachable' | 'unreachable';
  readonly key: string | undefined;
  /** Number of answers and reports before it. */
  readonly at: number;
}

/** An engine, and a host that records everything. */
export class EngineClient implements EngineListener {
  readonly engine: Engine;
  readonly told: Told[] = [];
  /** Answers and reports so far. A ticket is the number at its answer. */
  #at = 0;

  constructor(connect: EngineWorld['connect'], options: Partial<EngineOptions>) {
    const all = { serializer: jsonSerializer, leaseMs: LONG_LEASE_MS, tracks: false, ...options };
    this.engine = connect(all, this);
  }

  read(key: string, mode: ReadMode = 'lease'): Promise<Answer> {
    return this.engine.read(key, mode, DEADLINE_MS, returnAnswer);
  }

  /** Reads a key that is to be loaded. Returns the token. */
  async lease(key: string): Promise<string> {
    const answer = await this.read(key);
    assert.ok(answer.status === 'load' || answer.status === 'refresh', `${key}: ${JSON.stringify(answer)}`);
    assert.ok(answer.token !== undefined, 'there is room for a lease');
    return answer.token;
  }

  /** The same, as soon as the current lease is given back; long before it ends. */
  async leaseInTime(key: string): Promise<string> {
    const heard = this.count('woken', key);
    const { status, token } = await this.read(key);
    if (token !== undefined) return token;
    assert.ok(status === 'wait' || status === 'stale', status);
    await this.hears('woken', key, heard + 1);
    return this.lease(key);
  }

  /** Reads a fresh value. */
  async hit(key: string): Promise<unknown> {
    const answer = await this.read(key);
    assert.equal(answer.status, 'hit', `${key}: ${JSON.stringify(answer)}`);
    return answer.value;
  }

  fill(key: string, token: string, value: unknown, changes: Partial<Payload> = {}): Promise<boolean> {
    return this.engine.fill(key, token, payload(value, changes), DEADLINE_MS);
  }

  put(key: string, value: unknown, changes: Partial<Payload> = {}): Promise<void> {
    return this.engine.put(key, payload(value, changes), DEADLINE_MS);
  }

  fail(key: string, token: string, error = '', errorMs = 0): Promise<boolean> {
    return this.engine.fail(key, token, error, errorMs, DEADLINE_MS);
  }

  renew(key: string, token: string): Promise<boolean> {
    return this.engine.renew(key, token, DEADLINE_MS);
  }

  remove(key: string): Promise<boolean> {
    return this.engine.remove(key, DEADLINE_MS);
  }

  markStale(key: string): Promise<boolean> {
    return this.engine.markStale?.(key, DEADLINE_MS) ?? assert.fail('it has no markStale');
  }

  beginWrite(key: string): Promise<string | undefined> {
    return this.engine.beginWrite(key, DEADLINE_MS);
  }

  clear(prefix: string): Promise<number> {
    return this.engine.clear(prefix, DEADLINE_MS);
  }

  count(what: Told['what'], key?: string): number {
    return this.told.filter((one) => one.what === what && (key === undefined || one.key === key)).length;
  }

  /** Resolves when it was reported `times` times. */
  async hears(what: Told['what'], key?: string, times = 1): Promise<void> {
    await eventually(() => this.count(what, key) >= times, `${what} ${key ?? ''} was told`);
  }

  onLoadFinished(key: string): void {
    this.#note('woken', key);
  }

  onInvalidated(key: string | undefined): void {
    this.#note('invalidated', key);
  }

  onUntrusted(): void {
    this.#note('unsound');
  }

  onTrusted(): void {}

  onReachability(problem: Error | undefined): void {
    this.#note(problem === undefined ? 'reachable' : 'unreachable');
  }

  drawTicket(): number {
    return ++this.#at;
  }

  #note(what: Told['what'], key?: string): void {
    this.told.push({ what, key, at: ++this.#at });
  }
}

/** For one test: its clients, and keys of its own. */
export class Stage {
  static #stages = 0;
  readonly world: EngineWorld;
  readonly traits: EngineTraits;
  readonly #prefix = `t${++Stage.#stages}:`;
  readonly #clients: EngineClient[] = [];

  constructor(world: EngineWorld, traits: EngineTraits) {
    this.world = world;
    this.traits = traits;
  }

  async client(options: Partial<EngineOptions> = {}): Promise<EngineClient> {
    const wanted = this.traits.tracks ? options : { ...options, tracks: false };
    const client = new EngineClient((all, host) => this.world.connect(all, host), wanted);
    this.#clients.push(client);
    await client.engine.ready();
    return client;
  }

  async clients(count: number, options: Partial<EngineOptions> = {}): Promise<EngineClient[]> {
    return Promise.all(Array.from({ length: count }, () => this.client(options)));
  }

  key(name = ''): string {
    return this.#prefix + name;
  }

  end(): void {
    for (const { engine } of this.#clients) engine.close();
  }
}

export function payload(value: unknown, changes: Partial<Payload> = {}): Payload {
  const data = jsonSerializer.encode(value);
  return { data, ttlMs: 60_000, freshMs: 30_000, loadMs: 7, isAbsent: false, ...changes };
}

/** Checks the code of a ClientError, and whether it is retryable. */
export const failsWith =
  (codes: readonly string[], retryable: boolean) =>
  (error: unknown): boolean => {
    assert.ok(error instanceof ClientError, String(error));
    assert.ok(codes.includes(error.code), `${error.code}: ${error.message}`);
    assert.equal(error.retryable, retryable, error.code);
    return true;
  };
