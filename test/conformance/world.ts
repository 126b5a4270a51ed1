/**
 * The fixtures of the conformance suite. A *world* is the backend under test, such as a Redis server behind a proxy.
 *
 *   stage.client()       creates an engine with its own listener, which stands for a separate process
 *   client.woken(key)    resolves when the engine has reported that a load of the key has finished
 *   world.plain(...)     sends a command to the server directly, as another program would
 *
 * A wait ends as soon as its condition is true, or fails after a minute. To let leases and TTLs expire, the world
 * advances the server's clock. Only if that is impossible does it really wait.
 */

import assert from 'node:assert/strict';
import { ClientError, jsonSerializer } from '#layers/client';
import { NO_USAGE, type Usage } from '#src/engines/changes/change-stream.js';
import type { Answer } from '#src/engines/drivers/answer.js';
import {
  type Engine,
  type EngineListener,
  type EngineOptions,
  type Payload,
  type ReadMode,
  returnAnswer,
  UNTRACKED,
} from '#src/engines/drivers/engine.js';
import { eventually } from '../harness/eventually.js';

/** A deadline that is long enough for a busy machine. */
export const DEADLINE_MS = 10_000;
/** The duration of load leases that must not expire during a test. */
const LONG_LEASE_MS = 30_000;

export interface EngineWorld {
  /** Creates another client of the same cache. */
  connect(options: EngineOptions, host: EngineListener): Engine;
  /** Lets this much time pass for load leases and TTLs. */
  pass(ms: number): Promise<void>;
  /** Runs a command as another client of the server. Bulk strings in the reply are decoded as UTF-8. */
  readonly plain?: (...words: string[]) => Promise<unknown>;
  /** Controls the network between the clients and the server, if there is one. */
  readonly network?: {
    /** Stops all traffic, but leaves the connections open. */
    hang(): void;
    resume(): void;
    /** Closes all connections. Clients can reconnect. */
    cut(): void;
  };
  stop(): Promise<void>;
}

/** The behaviors in which engines are allowed to differ. */
export interface EngineTraits {
  /** True if closing a client releases its load leases immediately. */
  readonly freesOnClose: boolean;
  /** True if a plain GET returns the value exactly as it was encoded. */
  readonly readsPlainly: boolean;
  /** True if the engine can report changed keys to a near cache. */
  readonly tracks: boolean;
  /** True if the engine can confirm hits, and so serves a near cache that does not accept pushes alone. */
  readonly confirmsHits?: boolean;
}

interface Told {
  readonly what: 'woken' | 'invalidated' | 'untracked' | 'untrusted' | 'reachable' | 'unreachable';
  readonly key: string | undefined;
  /** The number of answers and notifications that came before this one. */
  readonly at: number;
}

/** A call of `onTrusted`. */
interface Proof {
  readonly sinceMs: number;
  readonly node: number;
  readonly leasedUntilMs: number | undefined;
  readonly at: number;
}

/** An engine, together with a listener that records all its notifications. */
export class EngineClient implements EngineListener {
  readonly engine: Engine;
  readonly told: Told[] = [];
  readonly proofs: Proof[] = [];
  /** The number of answers and notifications so far. The stamp of a read is this number at the time of its answer. */
  #at = 0;

  constructor(connect: EngineWorld['connect'], options: Partial<EngineOptions>) {
    const all = {
      serializer: jsonSerializer,
      leaseMs: LONG_LEASE_MS,
      ...options,
    };
    this.engine = connect(all, this);
  }

  read(key: string, mode: ReadMode = 'lease'): Promise<Answer> {
    return this.engine.read(key, mode, DEADLINE_MS, returnAnswer);
  }

  /** Reads a key that needs to be loaded, and returns the token of the load lease. */
  async lease(key: string): Promise<string> {
    const answer = await this.read(key);
    assert.ok(answer.status === 'load' || answer.status === 'refresh', `${key}: ${JSON.stringify(answer)}`);
    assert.ok(answer.token !== undefined, 'there is room for a lease');
    return answer.token;
  }

  /** Works like `lease`, but first waits for the current load lease to be released. It does not wait for its expiry. */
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

  fail(key: string, token: string, error = '', errorMs = 0, tags?: readonly string[]): Promise<boolean> {
    return this.engine.fail(key, token, error, errorMs, DEADLINE_MS, tags);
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

  /** Returns true if a near cache may keep the value in this answer. */
  mayKeep({ status, stamp, node, confirmer }: Answer): boolean {
    if (status !== 'hit' || stamp === UNTRACKED) return false;
    const isTrustedOnPushes = this.proofs.some((one) => one.node === node && one.leasedUntilMs === undefined);
    return confirmer !== undefined || isTrustedOnPushes;
  }

  count(what: Told['what'], key?: string): number {
    return this.told.filter((one) => one.what === what && (key === undefined || one.key === key)).length;
  }

  /** Resolves when the engine has sent this notification `times` times. */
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
    this.#note('untrusted');
  }

  awaitsNext(): boolean {
    return false;
  }

  onNext(): void {}

  onUntracked(key: string): void {
    this.#note('untracked', key);
  }

  onTrusted(sinceMs: number, node: number, leasedUntilMs?: number): void {
    this.proofs.push({ sinceMs, node, leasedUntilMs, at: ++this.#at });
  }

  takeUsage(): Usage {
    return NO_USAGE;
  }

  onReachability(problem: Error | undefined): void {
    this.#note(problem === undefined ? 'reachable' : 'unreachable');
  }

  stamp(): number {
    return ++this.#at;
  }

  #note(what: Told['what'], key?: string): void {
    this.told.push({ what, key, at: ++this.#at });
  }
}

/** The fixture of a single test. It creates the test's clients, and keys that no other test uses. */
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
    const wanted = this.traits.tracks ? options : { ...options, near: undefined };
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
