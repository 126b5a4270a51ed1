/**
 * What the processes of the channel's simulation share: true time, PostgreSQL with its log and its slots, and the cache server.
 *
 * There are two tables with two rows each. A query reads one row or one table, and is named after that tag. Its result is just the length
 * of the log when it ran, which shows the commits that it misses.
 */
import type { Random } from '#layers/base';
import type { Confirmation } from '#src/postgres/trust/trust.pure.js';
import { EventHeap } from '../event-heap.js';
import { spread, stream } from '../random-streams.js';
import type { Commit } from './checkers.js';
import type { Connection } from './connection.js';
import type { LogReader } from './log-reader.js';
import type { Process } from './process.js';

export const ROWS = ['1:id=a', '1:id=b', '2:id=a', '2:id=b'];
export const QUERIES = [...ROWS, '1', '2'];
export const tableOf = (tag: string): string => tag[0];

export interface Mark {
  readonly process: Process;
  readonly number: number;
  readonly sentMs: number;
  readonly isOutsider: boolean;
}

export class World {
  nowMs = 0;
  readonly seed: number;
  readonly random: Random;
  /** The processes that are running, and the number of those that have been started. */
  readonly processes = new Set<Process>();
  started = 0;
  readonly counts = { reads: 0, hits: 0, commits: 0, covered: 0, unmarked: 0 };
  /** The longest time that a write has taken. The checks of liveness reset it. */
  slowestWriteMs = 0;
  writeIntervalMs = 400;
  /** True if every tracked commit must be covered by its flag. */
  isFaultFree = false;
  /** Until this time, the second table is neither read, nor written at random. */
  unreadUntilMs = 0;

  readonly log: (Commit | Mark)[] = [];
  readonly commits = new Map(QUERIES.map((query) => [query, [] as Commit[]]));
  logStalledUntilMs = 0;
  /** The owners of the two slots. The spare's slot has the position at which it was copied. */
  reader: LogReader | undefined;
  spare: { readonly process: Process; readonly position: number; readonly copiedMs: number } | undefined;
  /** The position that the latest reader has reported, and when its slot went away. */
  position = 0;
  readerGoneMs = Number.NEGATIVE_INFINITY;

  /** An entry without a result is a load lease. */
  readonly cache = new Map<string, { result?: number }>();
  readonly confirmations = new Map<Process, Confirmation>();
  readonly subscribers = new Map<string, Connection>();
  /** When the server has published each flag. */
  readonly publishedMs = new Map<string, number[]>();
  readonly #events = new EventHeap();

  constructor(seed: number) {
    this.seed = seed;
    this.random = stream(seed, 'world');
  }

  at(timeMs: number, action: () => void): void {
    this.#events.push(timeMs, 0, 0, 0, 0, action);
  }

  after(delayMs: number, action: () => void): void {
    this.at(this.nowMs + delayMs, action);
  }

  runFor(durationMs: number): void {
    let isOver = false;
    this.after(durationMs, () => {
      isOver = true;
    });
    while (!isOver && this.#events.pop()) {
      this.nowMs = this.#events.timeUs;
      (this.#events.payload as () => void)();
    }
  }

  inUse(tags: readonly string[]): readonly string[] {
    return this.nowMs < this.unreadUntilMs ? tags.filter((tag) => tableOf(tag) === '1') : tags;
  }

  latencyMs(): number {
    return spread(this.random, 0.05, 3);
  }

  append(entry: Commit | Mark): void {
    this.log.push(entry);
    this.reader?.wake();
  }

  dropReaderSlot(): void {
    this.reader = undefined;
    this.readerGoneMs = this.nowMs;
  }
}
