import type { CounterOptions, Engine, Payload, ReadHandler, ReadMode } from '../drivers/engine.js';
import { increment, invalidateTag, markStale } from '../drivers/engine.js';
import type { InvalidationKind } from '../invalidate/retry-queue.pure.js';

/** `own`: the engine's own form of a token, if it differs. */
export type EngineCall<T> = (engine: Engine, deadlineMs: number, own?: string) => Promise<T>;

/** Passes calls to other engines, as `pass` decides. Subclasses pass reads, the hot path, themselves. */
export abstract class DelegatingEngine implements Engine {
  abstract readonly description: string;
  abstract nodeOf(key: string): number;
  abstract homeOf(key: string): number;
  abstract ready(): Promise<void>;
  abstract read<R>(key: string, mode: ReadMode, deadlineMs: number, reading: ReadHandler<R>): Promise<R>;
  abstract close(): void;
  /** `token`: of the lease that the call is about. */
  protected abstract pass<T>(key: string, ms: number, call: EngineCall<T>, token?: string): Promise<T>;

  fill(key: string, token: string, payload: Payload, deadlineMs: number): Promise<boolean> {
    return this.pass(key, deadlineMs, (engine, ms, own = token) => engine.fill(key, own, payload, ms), token);
  }

  fail(key: string, token: string, error: string, errorMs: number, deadlineMs: number): Promise<boolean> {
    return this.pass(
      key,
      deadlineMs,
      (engine, ms, own = token) => engine.fail(key, own, error, errorMs, ms),
      token,
    );
  }

  renew(key: string, token: string, deadlineMs: number): Promise<boolean> {
    return this.pass(key, deadlineMs, (engine, ms, own = token) => engine.renew(key, own, ms), token);
  }

  put(key: string, payload: Payload, deadlineMs: number): Promise<void> {
    return this.pass(key, deadlineMs, (engine, ms) => engine.put(key, payload, ms));
  }

  remove(key: string, deadlineMs: number): Promise<boolean> {
    return this.pass(key, deadlineMs, (engine, ms) => engine.remove(key, ms));
  }

  markStale(key: string, deadlineMs: number): Promise<boolean> {
    return this.pass(key, deadlineMs, (engine, ms) => markStale(engine, key, ms));
  }

  /** @deprecated Call `markStale`. */
  soften(key: string, deadlineMs: number): Promise<boolean> {
    return this.markStale(key, deadlineMs);
  }

  beginWrite(key: string, deadlineMs: number): Promise<string | undefined> {
    return this.pass(key, deadlineMs, (engine, ms) => engine.beginWrite(key, ms));
  }

  clear(prefix: string, deadlineMs: number): Promise<number> {
    return this.pass(prefix, deadlineMs, (engine, ms) => engine.clear(prefix, ms));
  }

  invalidateTag(tag: string, kind: InvalidationKind, deadlineMs: number): Promise<void> {
    return this.pass(tag, deadlineMs, (engine, ms) => invalidateTag(engine, tag, kind, ms));
  }

  increment(
    key: string,
    by: number,
    ttlMs: number,
    deadlineMs: number,
    options?: CounterOptions,
  ): Promise<number> {
    return this.pass(key, deadlineMs, (engine, ms) => increment(engine, key, by, ttlMs, ms, options));
  }
}
