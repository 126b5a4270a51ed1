/**
 * Provides the engine for the next call, which can change over time. `Discovery` switches to another router when a
 * different kind of server appears, and a `ServerProbe` switches to another driver. Callers therefore keep the source
 * and get its current engine for each call. The call then goes directly to that engine, without passing through the
 * source.
 */
import type { Engine, EngineCluster, ReadHandler, ReadMode } from '../drivers/engine.js';
import { handleRead } from '../drivers/engine.js';
import type { ClientError } from '../errors/errors.js';
import { DelegatingEngine, type EngineCall } from './delegating-engine.js';

export interface EngineSource {
  /** The engine for the next call. Do not keep it, and do not close it. */
  readonly engine: Engine;
  /** Resolves when the source is ready for its first call. Rejects if the source does not become ready in time. */
  ready(): Promise<void>;
  /** Closes all engines of the source. Their calls in flight are rejected. */
  close(): void;
}

/** Returns a source that always provides the same engine. */
export function fixedSource(engine: Engine): EngineSource {
  return { engine, ready: () => engine.ready(), close: () => engine.close() };
}

/** Wraps a source as an engine. Each call is forwarded to the source's current engine. */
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

/** An engine that rejects every call with the same error. A source provides it while no usable engine exists. */
export class RejectingEngine extends DelegatingEngine {
  readonly error: ClientError;
  readonly #identity: Pick<Engine, 'description' | 'nodeOf' | 'homeOf'>;

  /** @param identity Describes the unusable servers, and maps each key to one of them. */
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
