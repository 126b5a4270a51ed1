/**
 * Caches on virtual time over one memory, as if each were a process of a fleet:
 *
 *   const world = new CacheWorld();
 *   const [a, b] = [world.cache(), world.cache({ near: { maxBytes: '1mb' } })];
 *   await world.pass(5_000)      fires the timers of the next 5 s, in order
 */
import assert from 'node:assert/strict';
import { Random } from '../base/index.js';
import { Cache } from './cache.js';
import { CacheCore } from './cache-core.js';
import {
  type Engine,
  type EngineListener,
  type EngineOptions,
  handleRead,
  type ReadHandler,
  returnAnswer,
  tagIsPending,
} from './drivers/engine.js';
import { CacheMemory } from './drivers/memory/cache-memory.js';
import { MemoryDriver } from './drivers/memory/memory-driver.js';
import { type CacheBehavior, resolveBehavior, throwProblems } from './options.js';
import type { Timer, TimeSource } from './time.js';

/** Methods of an engine that send nothing to a server. */
const notCalls: ReadonlySet<string> = new Set(['nodeOf', 'homeOf', 'close', 'ready']);
/** Turns of the microtask queue: more than any test needs. */
const TURNS = 60;

class VirtualTime implements TimeSource {
  #now = 1_000;
  readonly #timers = new Set<{ dueMs: number; run: () => void }>();

  now(): number {
    return this.#now;
  }

  later(run: () => void, ms: number): Timer {
    const timer = { dueMs: this.#now + ms, run };
    this.#timers.add(timer);
    return { cancel: () => this.#timers.delete(timer) };
  }

  async pass(ms: number): Promise<void> {
    const endMs = this.#now + ms;
    await settle();
    for (;;) {
      const due = [...this.#timers].filter((timer) => timer.dueMs <= endMs);
      if (due.length === 0) break;
      const next = due.reduce((first, timer) => (timer.dueMs < first.dueMs ? timer : first));
      this.#timers.delete(next);
      this.#now = Math.max(this.#now, next.dueMs);
      next.run();
      await settle();
    }
    this.#now = endMs;
    await settle();
  }
}

/** Lets everything run that can run without time passing. */
export async function settle(): Promise<void> {
  for (let i = 0; i < TURNS; i++) await undefined;
}

export class CacheWorld {
  readonly time = new VirtualTime();
  readonly memory = new CacheMemory({ maxBytes: 16 * 2 ** 20, time: this.time, random: new Random(5) });
  /** If set, all calls of engines for keys that are `isDown` fail with it. */
  failure: Error | undefined;
  isDown: (key: string) => boolean = () => true;
  /** How long an answer of an engine takes. */
  answerMs = 0;
  /** If set, answers say that they may be this old, as those of a node without its write lease. */
  staleMs: number | undefined;
  /** The hosts and options of the engines, in the order of the caches. */
  readonly hosts: EngineListener[] = [];
  readonly options: EngineOptions[] = [];
  /** The calls of engines. */
  readonly calls: string[] = [];
  #seed = 1;

  cache(behavior: CacheBehavior = {}): Cache {
    const problems: string[] = [];
    const resolved = resolveBehavior(behavior, problems);
    throwProblems(problems);
    return new Cache(
      new CacheCore(resolved, (host, options) => this.#engine(host, options), this.time, this.#seed++),
    );
  }

  pass(ms: number): Promise<void> {
    return this.time.pass(ms);
  }

  /** Resolves after this time, like the answer of a database. */
  after<T>(ms: number, value: () => T): Promise<T> {
    return new Promise((resolve, reject) => {
      const end = (): void => {
        try {
          resolve(value());
        } catch (error) {
          reject(error);
        }
      };
      this.time.later(end, ms);
    });
  }

  #engine(host: EngineListener, options: EngineOptions): Engine {
    this.hosts.push(host);
    this.options.push(options);
    const engine = new MemoryDriver(this.memory, options, host);
    return new Proxy(engine, {
      get: (target, name) => {
        const value = Reflect.get(target, name, target) as unknown;
        if (typeof value !== 'function') return value;
        return (...args: unknown[]) => {
          this.calls.push(String(name));
          // As a node does, which cannot tell the tags of a value.
          if (name === 'read' && options.pendingTags?.isEmpty === false)
            return handleRead(Promise.reject(tagIsPending()), args[3] as ReadHandler<unknown>);
          if (name === 'read') return this.#read(target, ...(args as Parameters<Engine['read']>));
          const isCall = !notCalls.has(String(name));
          if (isCall && this.failure !== undefined && this.isDown(String(args[0])))
            return this.#fail(this.failure);
          const result = (value as (...args: unknown[]) => unknown).apply(target, args);
          if (!isCall || this.answerMs === 0) return result;
          return (result as Promise<unknown>).then((answer) => this.after(this.answerMs, () => answer));
        };
      },
    });
  }

  async #fail(error: Error): Promise<never> {
    if (this.answerMs > 0) await this.after(this.answerMs, () => {});
    throw error;
  }

  #read(engine: Engine, ...[key, mode, deadlineMs, reading]: Parameters<Engine['read']>): Promise<unknown> {
    if (this.failure !== undefined && this.isDown(key))
      return handleRead(Promise.reject(this.failure), reading);
    const { staleMs } = this;
    if (staleMs !== undefined)
      return handleRead(
        engine.read(key, mode, deadlineMs, returnAnswer).then((answer) => ({ ...answer, staleMs })),
        reading,
      );
    if (this.answerMs === 0) return engine.read(key, mode, deadlineMs, reading);
    const asked = engine.read(key, mode, deadlineMs, returnAnswer);
    return handleRead(
      asked.then((answer) => this.after(this.answerMs, () => answer)),
      reading,
    );
  }
}

/** A database with one row, which counts its queries. */
export class Database {
  value = 1;
  queries = 0;
  running = 0;
  mostRunning = 0;
  failure: Error | undefined;
  readonly #world: CacheWorld;
  readonly #loadMs: number;

  constructor(world: CacheWorld, loadMs = 50) {
    this.#world = world;
    this.#loadMs = loadMs;
  }

  /** Reads the row at once, and answers later. */
  readonly load = (): Promise<number> => {
    this.queries++;
    this.running++;
    this.mostRunning = Math.max(this.mostRunning, this.running);
    const { value, failure } = this;
    return this.#world.after(this.#loadMs, () => {
      this.running--;
      if (failure !== undefined) throw failure;
      return value;
    });
  };
}

/** The outcome of a promise: its value or its error, once it is `done`. */
export function watch<T>(promise: Promise<T>): { value?: T; error?: unknown; done: boolean } {
  const watched: { value?: T; error?: unknown; done: boolean } = { done: false };
  promise.then(
    (value) => Object.assign(watched, { value, done: true }),
    (error) => Object.assign(watched, { error, done: true }),
  );
  return watched;
}

export async function read(world: CacheWorld, promise: Promise<unknown>, ms = 1_000): Promise<unknown> {
  const watched = watch(promise);
  await world.pass(ms);
  assert.ok(watched.done, 'it has ended');
  if (watched.error !== undefined) throw watched.error;
  return watched.value;
}
