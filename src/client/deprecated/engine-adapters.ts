/** Converts between the exported engine interface (engine-types.ts) and the internal one, in both directions. */
import type { Answer as InternalAnswer } from '../../engines/drivers/answer.js';
import type {
  CounterOptions,
  EngineCluster,
  EngineListener,
  Engine as InternalEngine,
  EngineOptions as InternalOptions,
  ReadMode as InternalReadMode,
  Payload,
  ReadHandler,
} from '../../engines/drivers/engine.js';
import type { InvalidationKind } from '../../engines/drivers/invalidation-kind.pure.js';
import { type NearMode, tracksFromStart } from '../../engines/drivers/near-mode.js';
import { ClientError } from '../../engines/errors/errors.js';
import { DelegatingEngine } from '../../engines/routing/delegating-engine.js';
import type { Answer, Engine, EngineHost, EngineOptions, Reading, ReadMode } from './engine-types.js';

/** The methods of `MemoryEngine` can be called without a deadline, because that engine responds immediately. */
const NO_DEADLINE: number = Number.POSITIVE_INFINITY;

/** Adapts an internal engine to the exported interface. All exported engine classes extend this class. */
export class ExportedEngine implements Engine {
  readonly #engine: InternalEngine;

  constructor(engine: InternalEngine) {
    this.#engine = engine;
  }

  get description(): string {
    return this.#engine.description;
  }

  get cluster(): EngineCluster | undefined {
    return this.#engine.cluster;
  }

  nodeOf(key = ''): number {
    return this.#engine.nodeOf(key);
  }

  homeOf(key = ''): number {
    return this.#engine.homeOf(key);
  }

  ready(): Promise<void> {
    return this.#engine.ready();
  }

  read<R>(key: string, mode: ReadMode, deadlineMs: number, reading: Reading<R>): Promise<R> {
    return this.#engine.read(key, mode, deadlineMs, {
      onAnswer: (answer) => reading.answered(toExportedAnswer(answer)),
      onError: (error) => reading.failed(error),
    });
  }

  fill(key: string, token: string, payload: Payload, deadlineMs = NO_DEADLINE): Promise<boolean> {
    return this.#engine.fill(key, token, payload, deadlineMs);
  }

  fail(
    key: string,
    token: string,
    error: string,
    errorMs: number,
    deadlineMs = NO_DEADLINE,
  ): Promise<boolean> {
    return this.#engine.fail(key, token, error, errorMs, deadlineMs);
  }

  renew(key: string, token: string, deadlineMs = NO_DEADLINE): Promise<boolean> {
    return this.#engine.renew(key, token, deadlineMs);
  }

  put(key: string, payload: Payload, deadlineMs = NO_DEADLINE): Promise<void> {
    return this.#engine.put(key, payload, deadlineMs);
  }

  remove(key: string, deadlineMs = NO_DEADLINE): Promise<boolean> {
    return this.#engine.remove(key, deadlineMs);
  }

  markStale(key: string, deadlineMs = NO_DEADLINE): Promise<boolean> {
    return this.#engine.markStale(key, deadlineMs);
  }

  soften(key: string, deadlineMs = NO_DEADLINE): Promise<boolean> {
    return this.markStale(key, deadlineMs);
  }

  beginWrite(key: string, deadlineMs = NO_DEADLINE): Promise<string | undefined> {
    return this.#engine.beginWrite(key, deadlineMs);
  }

  clear(prefix: string, deadlineMs = NO_DEADLINE): Promise<number> {
    return this.#engine.clear(prefix, deadlineMs);
  }

  invalidateTag(tag: string, kind: InvalidationKind, deadlineMs = NO_DEADLINE): Promise<void> {
    return this.#engine.invalidateTag(tag, kind, deadlineMs);
  }

  increment(
    key: string,
    by: number,
    ttlMs: number,
    deadlineMs = NO_DEADLINE,
    options?: CounterOptions,
  ): Promise<number> {
    return this.#engine.increment(key, by, ttlMs, deadlineMs, options);
  }

  close(): void {
    this.#engine.close();
  }
}

export type EngineCall<T> = (engine: Engine, deadlineMs: number, own?: string) => Promise<T>;

/**
 * An exported engine that sends every call except `read` through `pass`. A subclass can override `pass` to intercept
 * these calls.
 */
export class InterceptableEngine extends ExportedEngine {
  readonly #engine: DelegatingEngine;

  constructor(engine: DelegatingEngine) {
    super(engine);
    this.#engine = engine;
  }

  /** Makes `call` on the engine of the node that serves `key`. */
  protected pass<T>(key: string, deadlineMs: number, call: EngineCall<T>, token?: string): Promise<T> {
    // The brackets give access to the protected method.
    return this.#engine['delegate'](
      key,
      deadlineMs,
      (node, ms, own) => call(new ExportedEngine(node), ms, own),
      token,
    );
  }

  override fill(key: string, token: string, payload: Payload, deadlineMs: number): Promise<boolean> {
    return this.pass(key, deadlineMs, (engine, ms, own = token) => engine.fill(key, own, payload, ms), token);
  }

  override fail(
    key: string,
    token: string,
    error: string,
    errorMs: number,
    deadlineMs: number,
  ): Promise<boolean> {
    return this.pass(
      key,
      deadlineMs,
      (engine, ms, own = token) => engine.fail(key, own, error, errorMs, ms),
      token,
    );
  }

  override renew(key: string, token: string, deadlineMs: number): Promise<boolean> {
    return this.pass(key, deadlineMs, (engine, ms, own = token) => engine.renew(key, own, ms), token);
  }

  override put(key: string, payload: Payload, deadlineMs: number): Promise<void> {
    return this.pass(key, deadlineMs, (engine, ms) => engine.put(key, payload, ms));
  }

  override remove(key: string, deadlineMs: number): Promise<boolean> {
    return this.pass(key, deadlineMs, (engine, ms) => engine.remove(key, ms));
  }

  override markStale(key: string, deadlineMs: number): Promise<boolean> {
    return this.pass(key, deadlineMs, (engine, ms) => engine.soften(key, ms));
  }

  override beginWrite(key: string, deadlineMs: number): Promise<string | undefined> {
    return this.pass(key, deadlineMs, (engine, ms) => engine.beginWrite(key, ms));
  }

  override clear(prefix: string, deadlineMs: number): Promise<number> {
    return this.pass(prefix, deadlineMs, (engine, ms) => engine.clear(prefix, ms));
  }

  override invalidateTag(tag: string, kind: InvalidationKind, deadlineMs: number): Promise<void> {
    return this.pass(tag, deadlineMs, (engine, ms) => toInternalEngine(engine).invalidateTag(tag, kind, ms));
  }

  override increment(
    key: string,
    by: number,
    ttlMs: number,
    deadlineMs: number,
    options?: CounterOptions,
  ): Promise<number> {
    return this.pass(key, deadlineMs, (engine, ms) =>
      toInternalEngine(engine).increment(key, by, ttlMs, ms, options),
    );
  }
}

/** Adapts an application's own engine, or its subclass of an exported engine, to the internal interface. */
export function toInternalEngine(engine: Engine): InternalEngine {
  const operations: Partial<InternalEngine> = {
    fill: (...args) => engine.fill(...args),
    fail: (key, token, error, errorMs, deadlineMs) => engine.fail(key, token, error, errorMs, deadlineMs),
    renew: (...args) => engine.renew(...args),
    put: (...args) => engine.put(...args),
    remove: (...args) => engine.remove(...args),
    markStale: (...args) => engine.soften(...args),
    force: (...args) => engine.soften(...args).then(() => undefined),
    removeIfLeased: async (key, token, ms) => (await engine.renew(key, token, ms)) && engine.remove(key, ms),
    restore: async () => false,
    beginWrite: (...args) => engine.beginWrite(...args),
    clear: (...args) => engine.clear(...args),
    invalidateTag: (...args) => engine.invalidateTag?.(...args) ?? unsupported(engine, 'tags'),
    barrierAge: async () => 'unsupported',
    increment: (...args) => engine.increment?.(...args) ?? unsupported(engine, 'counters'),
  };
  return Object.assign(new AdaptedEngine(engine), operations);
}

/**
 * Rejects every operation that `toInternalEngine` does not list. The exported interface never gains a member, so a new
 * operation of the internal one needs no change in this folder.
 */
class AdaptedEngine extends DelegatingEngine {
  readonly #engine: Engine;

  constructor(engine: Engine) {
    super();
    this.#engine = engine;
  }

  get description(): string {
    return this.#engine.description;
  }

  get cluster(): EngineCluster | undefined {
    return this.#engine.cluster;
  }

  nodeOf(key: string): number {
    return this.#engine.nodeOf(key);
  }

  homeOf(key: string): number {
    return this.#engine.homeOf(key);
  }

  ready(): Promise<void> {
    return this.#engine.ready();
  }

  read<R>(key: string, mode: InternalReadMode, deadlineMs: number, handler: ReadHandler<R>): Promise<R> {
    // Only a cache uses modes that these engines do not know, and a cache never runs on one of them.
    return this.#engine.read(key, mode as ReadMode, deadlineMs, {
      answered: (answer) => handler.onAnswer(toInternalAnswer(answer)),
      failed: (error) => handler.onError(error),
    });
  }

  close(): void {
    this.#engine.close();
  }

  protected delegate(): Promise<never> {
    return unsupported(this.#engine, 'this operation');
  }
}

function unsupported({ description }: Engine, feature: string): Promise<never> {
  const message = `The engine for ${description} does not support ${feature}.`;
  return Promise.reject(new ClientError('UNSUPPORTED_SERVER', message));
}

/** The options are also named one by one, because a spread would lose those that are inherited. */
export function toInternalOptions<O extends EngineOptions>(options: O): O & InternalOptions {
  const { serializer, leaseMs, pendingTags, node = 0 } = options;
  return { ...options, serializer, leaseMs, pendingTags, node, near: nearModeOf(options) };
}

function nearModeOf({ tracks, isKeptNear: isHot }: EngineOptions): NearMode {
  if (isHot === undefined) return { kind: tracks ? 'all' : 'off' };
  return tracks ? { kind: 'hot', isHot } : { kind: 'exact', isHot, workingSet: undefined };
}

export function toExportedOptions({ near, ...options }: InternalOptions): EngineOptions {
  return { ...options, tracks: tracksFromStart(near), isKeptNear: near.isHot };
}

export function toListener(host: EngineHost): EngineListener {
  return {
    onLoadFinished: (...args) => host.woken(...args),
    onInvalidated: (...args) => host.invalidated(...args),
    onUntrusted: (...args) => host.unsound(...args),
    onTrusted: (sinceMs, node, leasedUntilMs) => host.sound(sinceMs, node, leasedUntilMs),
    onReadLeasesOffered: (...args) => host.offersLeases?.(...args),
    onTrackingRefused: (...args) => host.nearRefused?.(...args),
    onBusyKey: (...args) => host.busy?.(...args),
    stamp: (...args) => host.drawTicket(...args),
    takeNearReads: (...args) => host.takeNearReads?.(...args) ?? [],
    onReachability: (...args) => host.reachable(...args),
    onSocketConnected: () => host.reached?.(),
  };
}

export function toHost(listener: EngineListener): EngineHost {
  return {
    woken: (...args) => listener.onLoadFinished(...args),
    invalidated: (...args) => listener.onInvalidated(...args),
    unsound: (...args) => listener.onUntrusted(...args),
    sound: (...args) => listener.onTrusted(...args),
    offersLeases: (...args) => listener.onReadLeasesOffered?.(...args),
    nearRefused: (...args) => listener.onTrackingRefused?.(...args),
    busy: (...args) => listener.onBusyKey?.(...args),
    drawTicket: (...args) => listener.stamp(...args),
    takeNearReads: (...args) => listener.takeNearReads?.(...args) ?? [],
    reachable: (...args) => listener.onReachability(...args),
    reached: () => listener.onSocketConnected?.(),
  };
}

/** The exported interface calls the stamp of an answer `ticket`. */
function toExportedAnswer({ stamp, ...fields }: InternalAnswer): Answer {
  return { ...fields, ticket: stamp };
}

function toInternalAnswer({ ticket, ...fields }: Answer): InternalAnswer {
  return { ...fields, stamp: ticket } as InternalAnswer;
}
