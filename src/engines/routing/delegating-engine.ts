import type {
  BarrierAge,
  CounterOptions,
  Engine,
  Payload,
  ReadHandler,
  ReadMode,
} from '../drivers/engine.js';
import type { InvalidationKind } from '../drivers/invalidation-kind.pure.js';

/**
 * A function that calls one method of an engine. A router applies it to the engine that it has picked. Some routers
 * wrap the tokens of load leases. Such a router passes the unwrapped token as `driverToken`.
 */
export type EngineCall<T> = (engine: Engine, deadlineMs: number, driverToken?: string) => Promise<T>;

/**
 * The base class for engines that forward their calls to other engines. All methods go through `delegate`, so a
 * subclass implements its routing in one place. The exception is `read`, which subclasses implement themselves because
 * it must not allocate a closure.
 */
export abstract class DelegatingEngine implements Engine {
  abstract readonly description: string;
  abstract nodeOf(key: string): number;
  abstract homeOf(key: string): number;
  abstract ready(): Promise<void>;
  abstract read<R>(key: string, mode: ReadMode, deadlineMs: number, handler: ReadHandler<R>): Promise<R>;
  abstract close(): void;
  /** Runs `call` on the engine that is responsible for `key`. `token` is set if the call concerns a load lease. */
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

  fail(
    key: string,
    token: string,
    error: string,
    errorMs: number,
    deadlineMs: number,
    tags?: readonly string[],
  ): Promise<boolean> {
    const call: EngineCall<boolean> = (engine, ms, lease = token) =>
      engine.fail(key, lease, error, errorMs, ms, tags);
    return this.delegate(key, deadlineMs, call, token);
  }

  revoke(key: string, deadlineMs: number): Promise<boolean> {
    return this.delegate(key, deadlineMs, (engine, ms) => engine.revoke(key, ms));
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

  removeIfLeased(key: string, token: string, deadlineMs: number): Promise<boolean> {
    const call: EngineCall<boolean> = (engine, ms, lease = token) => engine.removeIfLeased(key, lease, ms);
    return this.delegate(key, deadlineMs, call, token);
  }

  markStale(key: string, deadlineMs: number): Promise<boolean> {
    return this.delegate(key, deadlineMs, (engine, ms) => engine.markStale(key, ms));
  }

  force(key: string, deadlineMs: number): Promise<string | undefined> {
    return this.delegate(key, deadlineMs, (engine, ms) => engine.force(key, ms));
  }

  restore(key: string, token: string, deadlineMs: number): Promise<boolean> {
    return this.delegate(
      key,
      deadlineMs,
      (engine, ms, lease = token) => engine.restore(key, lease, ms),
      token,
    );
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

  mark(key: string, markMs: number, deadlineMs: number): Promise<void> {
    return this.delegate(key, deadlineMs, (engine, ms) => engine.mark(key, markMs, ms));
  }

  isMarked(key: string, deadlineMs: number): Promise<boolean> {
    return this.delegate(key, deadlineMs, (engine, ms) => engine.isMarked(key, ms));
  }

  barrierAge(key: string, prefix: string, deadlineMs: number, token: string): Promise<BarrierAge> {
    const call: EngineCall<BarrierAge> = (engine, ms, lease = token) =>
      engine.barrierAge(key, prefix, ms, lease);
    return this.delegate(key, deadlineMs, call, token);
  }

  increment(
    key: string,
    by: number,
    ttlMs: number,
    deadlineMs: number,
    options?: CounterOptions,
  ): Promise<number | undefined> {
    return this.delegate(key, deadlineMs, (engine, ms) => engine.increment(key, by, ttlMs, ms, options));
  }
}
