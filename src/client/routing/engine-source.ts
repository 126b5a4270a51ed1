/**
 * The engine that should get a call can change over time: `Discovery` yields another router when a different kind of
 * server appears, and a `ServerProbe` yields another driver. So callers hold on to the source and take its current
 * engine for each call. That way a call does not pass through the object that made the choice.
 */
import type { Engine, EngineCluster, ReadHandler, ReadMode } from '../drivers/engine.js';
import { handleRead } from '../drivers/engine.js';
import type { ClientError } from '../errors.js';
import { DelegatingEngine, type EngineCall } from './delegating-engine.js';

export interface EngineSource {
  /** The engine for the next call. Do not keep it, and do not close it. */
  readonly engine: Engine;
  /** Resolves when the first call can be made. Rejects if that is not possible in time. */
  ready(): Promise<void>;
  /** Closes all engines of the source, which rejects their calls in flight. */
  close(): void;
}

/** Returns a source that always yields the same engine. */
export function fixedSource(engine: Engine): EngineSource {
  return { engine, ready: () => engine.ready(), close: () => engine.close() };
}

/** Presents a source as one engine, which forwards each call to the current engine of the source. */
export class ForwardingEngine extends DelegatingEngine {
  protected readonly source: EngineSource;

  constructor(source: EngineSource) {
    super();
    this.source = source;
  }

  get description(): string {
    return this.source.engine.description;
  }

  get cluster(): EngineCluster | undefined {
    return this.source.engine.cluster;
  }

  nodeOf(key: string): number {
    return this.source.engine.nodeOf(key);
  }

  homeOf(key: string): number {
    return this.source.engine.homeOf(key);
  }

  ready(): Promise<void> {
    return this.source.ready();
  }

  read<R>(key: string, mode: ReadMode, deadlineMs: number, handler: ReadHandler<R>): Promise<R> {
    return this.source.engine.read(key, mode, deadlineMs, handler);
  }

  close(): void {
    this.source.close();
  }

  protected delegate<T>(_key: string, deadlineMs: number, call: EngineCall<T>): Promise<T> {
    return call(this.source.engine, deadlineMs);
  }
}

/** What a source yields while it has no usable engine: one that rejects each call with the reason. */
export class RejectingEngine extends DelegatingEngine {
  readonly error: ClientError;
  readonly #identity: Pick<Engine, 'description' | 'nodeOf' | 'homeOf'>;

  /** `identity` describes the servers that cannot be used, and says which of them a key belongs to. */
  constructor(error: ClientError, identity: Pick<Engine, 'description' | 'nodeOf' | 'homeOf'>) {
    super();
    this.error = error;
    this.#identity = identity;
  }

  get description(): string {
    return this.#identity.description;
  }

  nodeOf(key: string): number {
    return this.#identity.nodeOf(key);
  }

  homeOf(key: string): number {
    return this.#identity.homeOf(key);
  }

  ready(): Promise<void> {
    return Promise.reject(this.error);
  }

  read<R>(_key: string, _mode: ReadMode, _deadlineMs: number, handler: ReadHandler<R>): Promise<R> {
    return handleRead(Promise.reject(this.error), handler);
  }

  close(): void {}

  protected delegate<T>(): Promise<T> {
    return Promise.reject(this.error);
  }
}
