/**
 * Creates caches that run on virtual time and share one in-memory server, as if each were in its own process:
 *
 *   const world = new CacheWorld();
 *   const [a, b] = [world.cache(), world.cache({ near: { maxBytes: '1mb' } })];
 *   await world.pass(5_000);     // Fires the timers of the next 5 s, in order.
 */
import assert from 'node:assert/strict';
import { Random } from '../base/index.js';
import {
  type Engine,
  type EngineListener,
  type EngineOptions,
  handleRead,
  type ReadHandler,
  returnAnswer,
  tagIsPending,
} from '../engines/drivers/engine.js';
import { CacheMemory } from '../engines/drivers/memory/cache-memory.js';
import { MemoryDriver } from '../engines/drivers/memory/memory-driver.js';
import { throwProblems } from '../engines/errors/option-problems.js';
import { type BusListener, busOfMemory, type MessageBus } from '../engines/feeds/message-bus.js';
import { fixedSource } from '../engines/routing/engine-source.js';
import { realNextTick, type Timer, type TimeSource } from '../engines/time/time-source.js';
import { Cache } from './cache.js';
import { CacheCore } from './cache-core.js';
import type { RegionStorage } from './invalidate/region-invalidator.js';
import { resolveBehavior } from './options/cache-options.js';

/** The methods of an engine that send nothing to a server. */
const notCalls: ReadonlySet<string> = new Set(['nodeOf', 'homeOf', 'close', 'ready']);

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

/** Lets all pending promise callbacks run, without advancing the time. */
export async function settle(): Promise<void> {
  // A tick that is requested from a promise callback runs only when no such callback is left.
  await undefined;
  await new Promise<void>((resolve) => realNextTick(resolve));
}

export class CacheWorld {
  readonly time: VirtualTime;
  readonly memory: CacheMemory;
  /** While this is set, every engine call for a key that matches `isDown` fails with it. */
  failure: Error | undefined;
  isDown: (key: string) => boolean = () => true;
  /** How long an engine takes to answer. */
  answerMs = 0;
  /** While this is set, answers carry it as their `staleMs`, like those of a node that has lost its write lease. */
  staleMs: number | undefined;
  /** The listener and the options of each engine, in the order in which the caches were created. */
  readonly hosts: EngineListener[] = [];
  readonly options: EngineOptions[] = [];
  /** The names of the engine methods that were called, in order. */
  readonly calls: string[] = [];
  /** True if the caches that are created from now on have a message bus. A process receives its messages when its timers run. */
  hasBus = false;
  #seed = 1;

  /** @param time The clock of another world, if this one is a region of it. */
  constructor(time = new VirtualTime()) {
    this.time = time;
    this.memory = new CacheMemory({ maxBytes: 16 * 2 ** 20, time, random: new Random(5) });
  }

  cache(
    behavior: Parameters<typeof resolveBehavior>[0] = {},
    time: TimeSource = this.time,
    regions: readonly RegionStorage[] = [],
  ): Cache {
    const problems: string[] = [];
    const resolved = resolveBehavior(behavior, problems);
    throwProblems(problems);
    return new Cache(
      new CacheCore(
        resolved,
        (listener, options) => fixedSource(this.#engine(listener, options)),
        time,
        this.#seed++,
        this.hasBus ? { joinBus: (...given) => this.#joinBus(time, ...given) } : {},
        regions,
      ),
    );
  }

  /** Lets a cache of another world forward its invalidations to this one. */
  asRegion(): RegionStorage {
    return {
      name: 'far',
      databaseLagMs: 0,
      startEngine: (listener, options) => fixedSource(this.#engine(listener, options)),
    };
  }

  pass(ms: number): Promise<void> {
    return this.time.pass(ms);
  }

  /** Calls `value` after `ms` of virtual time and resolves to its result, like a database query. */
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

  #joinBus(time: TimeSource, prefix: string, id: string, member: string, listener: BusListener): MessageBus {
    return busOfMemory(this.memory, `${id} ${prefix}`, member, {
      ...listener,
      onMessage: (text) => void time.later(() => listener.onMessage(text), 0, false),
    });
  }

  #engine(listener: EngineListener, options: EngineOptions): Engine {
    this.hosts.push(listener);
    this.options.push(options);
    const engine = new MemoryDriver(this.memory, options, listener);
    return new Proxy(engine, {
      get: (target, name) => {
        const value = Reflect.get(target, name, target) as unknown;
        if (typeof value !== 'function') return value;
        return (...args: unknown[]) => {
          this.calls.push(String(name));
          // This imitates a Nuthatch node, from which the client reads nothing while a tag is pending.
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

  #read(engine: Engine, ...[key, mode, deadlineMs, handler]: Parameters<Engine['read']>): Promise<unknown> {
    if (this.failure !== undefined && this.isDown(key))
      return handleRead(Promise.reject(this.failure), handler);
    const { staleMs } = this;
    if (staleMs !== undefined)
      return handleRead(
        engine.read(key, mode, deadlineMs, returnAnswer).then((answer) => ({ ...answer, staleMs })),
        handler,
      );
    if (this.answerMs === 0) return engine.read(key, mode, deadlineMs, handler);
    const asked = engine.read(key, mode, deadlineMs, returnAnswer);
    return handleRead(
      asked.then((answer) => this.after(this.answerMs, () => answer)),
      handler,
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

  /** Reads the row immediately, but only returns it after `loadMs`. */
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

/** Returns an object that receives the value or the error of a promise, and whose `done` is then set to true. */
export function watch<T>(promise: Promise<T>): { value?: T; error?: unknown; done: boolean } {
  const watched: { value?: T; error?: unknown; done: boolean } = { done: false };
  promise.then(
    (value) => Object.assign(watched, { value, done: true }),
    (error) => Object.assign(watched, { error, done: true }),
  );
  return watched;
}

/** Advances the time by `ms`, asserts that the promise has settled, and returns its result. */
export async function read(world: CacheWorld, promise: Promise<unknown>, ms = 1_000): Promise<unknown> {
  const watched = watch(promise);
  await world.pass(ms);
  assert.ok(watched.done, 'the promise has settled');
  if (watched.error !== undefined) throw watched.error;
  return watched.value;
}
