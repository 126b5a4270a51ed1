/**
 * A process of an application. It reads through one caching library, and its queries go to the database of the scene.
 *
 *   scene --open, burst, read, invalidate, traffic--> application --query--> database of the scene
 *         <----------------- results ----------------
 *
 * Parent and child talk over their IPC channel. Run as a program, this file is the application; imported, it starts
 * one.
 */
import type { ChildProcess } from 'node:child_process';
import { fileURLToPath, pathToFileURL } from 'node:url';
import { spawnPinned, stopChild } from '../../bench/processes.js';
import { nowNs, Rows } from '../../test/harness/rows.js';
import type { Database } from './database.js';
import { openReader, type Reader, type WayName, type WayOptions } from './ways.js';

/** Commands for an application. */
export type Order =
  | { readonly kind: 'open'; readonly way: WayName; readonly options: WayOptions }
  /** `callers` ask for the key at the same time. */
  | { readonly kind: 'burst'; readonly key: string; readonly callers: number }
  | { readonly kind: 'read'; readonly key: string; readonly queryMs?: number }
  | { readonly kind: 'invalidate'; readonly key: string }
  /** Reads each key of the traffic once. */
  | { readonly kind: 'warm'; readonly keys: number }
  /** `perSecond` callers come, whether earlier ones are answered or not. Each asks for one of `keys` keys. */
  | { readonly kind: 'traffic'; readonly perSecond: number; readonly keys: number; readonly ms: number }
  /** The results of the traffic since the last report. */
  | { readonly kind: 'report' }
  /** Reads a key at this rate from now on, and reports each read: see `onLooks`. */
  | { readonly kind: 'watch'; readonly key: string; readonly perSecond: number };

export interface Outcome {
  answers: number;
  /** Number of errors by name. */
  errors: Record<string, number>;
  /** Callers that still wait. */
  waiting: number;
  /** Of all callers, also of those that still wait. */
  slowestMs: number;
  value: number | undefined;
  /** When the last answer arrived, on the clock `nowNs`. */
  endNs: number;
}

interface Asked {
  readonly number: number;
  readonly order: Order;
}

interface Answer {
  readonly number: number;
  readonly outcome: Outcome;
  readonly error?: string;
}

interface Looks {
  readonly looks: Float64Array;
}

interface Query {
  readonly query: number;
  readonly key: string;
  readonly queryMs: number | undefined;
}

const OPEN_DEADLINE_MS = 10_000;
/** The callers of the traffic come in groups, at this interval. */
const TRAFFIC_STEP_MS = 5;
const LOOKS_MS = 100;

/** An application as its parent sees it. */
export class Application {
  readonly #child: ChildProcess;
  readonly #waiting = new Map<
    number,
    { resolve: (outcome: Outcome) => void; reject: (error: Error) => void }
  >();
  #asked = 0;

  /** `onLooks` gets the reads of a watched key, in rows for OldReads. */
  constructor(database: Database, onLooks: (looks: Float64Array) => void = () => {}) {
    this.#child = spawnPinned(undefined, process.execPath, [fileURLToPath(import.meta.url)], {
      stdio: ['ignore', 'inherit', 'inherit', 'ipc'],
      serialization: 'advanced',
    });
    this.#child.on('message', (message: Query | Looks | Answer) => {
      if ('query' in message) void this.#query(database, message);
      else if ('looks' in message) onLooks(message.looks);
      else {
        const asked = this.#waiting.get(message.number);
        this.#waiting.delete(message.number);
        if (message.error === undefined) asked?.resolve(message.outcome);
        else asked?.reject(new Error(message.error));
      }
    });
    this.#child.once('exit', (code, signal) => {
      const error = new Error(`an application has ended (${signal ?? code})`);
      for (const { reject } of this.#waiting.values()) reject(error);
    });
  }

  tell(order: Order): Promise<Outcome> {
    const number = ++this.#asked;
    return new Promise((resolve, reject) => {
      this.#waiting.set(number, { resolve, reject });
      this.#child.send({ number, order } satisfies Asked, (error) => error !== null && reject(error));
    });
  }

  signal(name: NodeJS.Signals): void {
    this.#child.kill(name);
  }

  stop(): Promise<void> {
    return stopChild(this.#child, 500);
  }

  async #query(database: Database, { query, key, queryMs }: Query): Promise<void> {
    const version = await database.query(key, queryMs);
    // The process may have ended, and needs no answer then.
    if (this.#child.connected) this.#child.send({ query, version }, () => undefined);
  }
}

/** The application itself. */
class Process {
  #reader: Reader | undefined;
  #queries = 0;
  readonly #queried = new Map<number, (version: number) => void>();
  #outcome = newOutcome();
  /** Callers of the traffic that wait, the oldest first. */
  readonly #callers = new Set<{ readonly startMs: number }>();

  constructor() {
    process.on('message', (message: Asked | { query: number; version: number }) => {
      if ('version' in message) {
        this.#queried.get(message.query)?.(message.version);
        this.#queried.delete(message.query);
        return;
      }
      this.#obey(message.order).then(
        (outcome) => process.send?.({ number: message.number, outcome }),
        (error: Error) => process.send?.({ number: message.number, error: error.message }),
      );
    });
  }

  async #obey(order: Order): Promise<Outcome> {
    switch (order.kind) {
      case 'open':
        this.#reader = await within(OPEN_DEADLINE_MS, openReader(order.way, order.options));
        return newOutcome();
      case 'burst': {
        const outcome = newOutcome();
        await Promise.all(Array.from({ length: order.callers }, () => this.#call(order.key, outcome)));
        return outcome;
      }
      case 'read': {
        const outcome = newOutcome();
        await this.#call(order.key, outcome, order.queryMs);
        return outcome;
      }
      case 'invalidate': {
        const startNs = nowNs();
        await this.#reader?.invalidate(order.key);
        const endNs = nowNs();
        return { ...newOutcome(), endNs, slowestMs: (endNs - startNs) / 1e6 };
      }
      case 'warm': {
        const outcome = newOutcome();
        for (let row = 0; row < order.keys; row++) await this.#call(`row:${row}`, outcome, 0);
        return outcome;
      }
      case 'traffic':
        await this.#traffic(order.perSecond, order.keys, order.ms);
        return newOutcome();
      case 'report':
        return this.#report();
      case 'watch':
        this.#watch(order.key, order.perSecond);
        return newOutcome();
    }
  }

  #watch(key: string, perSecond: number): void {
    const looks = new Rows();
    setInterval(async () => {
      const outdated = this.#reader?.outdatedReads() ?? 0;
      const startNs = nowNs();
      const { value } = await this.#call(key, newOutcome());
      if (value !== undefined) looks.add(startNs, value, this.#reader?.outdatedReads() === outdated ? 0 : 1);
    }, 1_000 / perSecond);
    setInterval(() => process.send?.({ looks: looks.take() } satisfies Looks), LOOKS_MS);
  }

  async #traffic(perSecond: number, keys: number, ms: number): Promise<void> {
    const startMs = performance.now();
    let came = 0;
    while (performance.now() - startMs < ms) {
      const due = ((performance.now() - startMs) / 1000) * perSecond;
      for (; came < due; came++) {
        void this.#call(`row:${Math.floor(Math.random() * keys)}`, undefined);
      }
      await new Promise((resolve) => setTimeout(resolve, TRAFFIC_STEP_MS));
    }
  }

  #report(): Outcome {
    const outcome = this.#outcome;
    this.#outcome = newOutcome();
    outcome.waiting = this.#callers.size;
    const [first] = this.#callers;
    if (first !== undefined)
      outcome.slowestMs = Math.max(outcome.slowestMs, performance.now() - first.startMs);
    return outcome;
  }

  /** Without `into`, the caller counts in the report that is current when its answer arrives. */
  async #call(key: string, into: Outcome | undefined, queryMs?: number): Promise<Outcome> {
    const caller = { startMs: performance.now() };
    if (into === undefined) this.#callers.add(caller);
    let error: (Error & { code?: string }) | undefined;
    let value: number | undefined;
    try {
      value = await this.#reader?.read(key, () => this.#query(key, queryMs));
    } catch (thrown) {
      error = thrown as Error;
    }
    this.#callers.delete(caller);
    const outcome = into ?? this.#outcome;
    outcome.slowestMs = Math.max(outcome.slowestMs, performance.now() - caller.startMs);
    outcome.endNs = nowNs();
    if (error === undefined) {
      outcome.answers++;
      outcome.value = value;
    } else {
      const name = error.code ?? error.name;
      outcome.errors[name] = (outcome.errors[name] ?? 0) + 1;
    }
    return outcome;
  }

  #query(key: string, queryMs: number | undefined): Promise<number> {
    const query = ++this.#queries;
    return new Promise((resolve) => {
      this.#queried.set(query, resolve);
      process.send?.({ query, key, queryMs } satisfies Query);
    });
  }
}

function newOutcome(): Outcome {
  return { answers: 0, errors: {}, waiting: 0, slowestMs: 0, value: undefined, endNs: 0 };
}

function within<T>(ms: number, work: Promise<T>): Promise<T> {
  return new Promise((resolve, reject) => {
    const timer = setTimeout(() => reject(new Error(`the cache was not ready within ${ms} ms`)), ms);
    work.then(resolve, reject).finally(() => clearTimeout(timer));
  });
}

if (import.meta.url === pathToFileURL(process.argv[1] ?? '').href) {
  process.on('disconnect', () => process.exit());
  new Process();
}
