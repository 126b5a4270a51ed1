import type { CounterOptions, Engine, Payload, ReadHandler, ReadMode } from '../drivers/engine.js';
import type { InvalidationKind } from '../invalidate/retry-queue.pure.js';

/**
 * One call of an `Engine` method, which can be made on whichever engine a router picks. A router that wraps the tokens
 * of load leases passes the unwrapped token as `driverToken`.
 */
export type EngineCall<T> = (engine: Engine, deadlineMs: number, driverToken?: string) => Promise<T>;

/**
 * The base class of engines that pass their calls on to other engines. It funnels all methods into `delegate`, so that a
 * subclass writes its routing once. Subclasses implement `read` themselves, because it must not allocate a closure.
 */
export abstract class DelegatingEngine implements Engine {
  abstract readonly description: string;
  abstract nodeOf(key: string): number;
  abstract homeOf(key: string): number;
  abstract ready(): Promise<void>;
  abstract read<R>(key: string, mode: ReadMode, deadlineMs: number, handler: ReadHandler<R>): Promise<R>;
  abstract close(): void;
  /** Makes `call` on the engine that is responsible for `key`. `token` is set if the call concerns a load lease. */
  protected abstract delegate<T>(
    key: string,
    deadlineMs: number,
    call: EngineCall<T>,
    token?: string,
  ): Promise<T>;

  fill(key: string, token: string, payload: Payload, deadlineMs: number): Promise<boolean> {
    const call: EngineCall<boolean> = (engine, ms, lease = token) => engine.fill(key, lease, payload, ms);
    return this.delegate(key, deadlineMs, call, token);
  }

  fail(key: string, token: string, error: string, errorMs: number, deadlineMs: number): Promise<boolean> {
    const call: EngineCall<boolean> = (engine, ms, lease = token) =>
      engine.fail(key, lease, error, errorMs, ms);
    return this.delegate(key, deadlineMs, call, token);
  }

  renew(key: string, token: string, deadlineMs: number): Promise<boolean> {
    return this.delegate(key, deadlineMs, (engine, ms, lease = token) => engine.renew(key, lease, ms), token);
  }

  put(key: string, payload: Payload, deadlineMs: number): Promise<void> {
    return this.delegate(key, deadlineMs, (engine, ms) => engine.put(key, payload, ms));
  }

  remove(key: string, deadlineMs: number): Promise<boolean> {
    return this.delegate(key, deadlineMs, (engine, ms) => engine.remove(key, ms));
  }

  markStale(key: string, deadlineMs: number): Promise<boolean> {
    return this.delegate(key, deadlineMs, (engine, ms) => engine.markStale(key, ms));
  }

  beginWrite(key: string, deadlineMs: number): Promise<string | undefined> {
    return this.delegate(key, deadlineMs, (engine, ms) => engine.beginWrite(key, ms));
  }

  clear(prefix: string, deadlineMs: number): Promise<number> {
    return this.delegate(prefix, deadlineMs, (engine, ms) => engine.clear(prefix, ms));
  }

  invalidateTag(tag: string, kind: InvalidationKind, deadlineMs: number): Promise<void> {
    return this.delegate(tag, deadlineMs, (engine, ms) => engine.invalidateTag(tag, kind, ms));
  }

  increment(
    key: string,
    by: number,
    ttlMs: number,
    deadlineMs: number,
    options?: CounterOptions,
  ): Promise<number> {
    return this.delegate(key, deadlineMs, (engine, ms) => engine.increment(key, by, ttlMs, ms, options));
  }
}
