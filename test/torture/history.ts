/**
 * Checks the promise: a read that begins after an invalidation was acknowledged sees nothing older than what was
 * written before that invalidation.
 *
 *   process 1   write 7 ── delete ──acknowledged                floor of the key: 7
 *   process 2                                     read ──> 6    a violation, unless the value was near and young enough
 *   process 3                            read ──────────────> 6 none: it began before
 *
 * Each process reports its operations in the order of their ends, some late. They are checked when no process can
 * report an earlier end, so that all acknowledgements before a read are known.
 *
 * - On Redis and Valkey, a hit of a configured near cache may see an older version, by as much as its cache allowed at that
 *   moment. It counts as begun with its event, since such a cache looks at the clock once in an event.
 * - So may a read that no primary answered under its lease, by as much as the nodes said, and `max-stale` at most.
 * - If a read finds nothing, a version that stands for nothing must lie between the floor and the newest version at its
 *   end.
 *
 * - An invalidation that a primary acknowledged in its last moment may be unknown to its successor (`lost`). It counts
 *   only if a read shows that it was lost.
 *
 * An interleaving is an operation that overlapped an earlier one on the same key, one of them an invalidation.
 */
import { countWhile } from '../harness/rows.js';
import { describeRow, INVALIDATED, NEAR, READ, READ_NOTHING, type Row, rowsOf } from './records.js';

/** Floors that are kept per key: more than any read under way can need. */
const FLOORS_KEPT = 20_000;
/** Rows of the key shown with a violation. */
const SHOWN_ROWS = 40;
/** All violations are counted. */
const MAX_DESCRIBED = 5;
/** Clocks are read at different moments. */
const SLACK_MS = 5;

export interface HistoryOptions {
  readonly keys: number;
  /** The version of a row at this time. */
  readonly versionAt: (key: number, ns: number) => number;
  /** Whether this version stands for nothing. */
  readonly isNothing: (version: number) => boolean;
  /** The largest age of a read without the lease of a primary, whatever the nodes say. */
  readonly maxStaleMs: number;
  /** Whether near reads may never see an older version. */
  readonly isNearExact: boolean;
}

/** Replication takes a few ms, but servers on a busy machine wait for their turn. */
const REPLICATION_NS = 1e9;

class KeyHistory {
  /** When the floor was raised by an acknowledgement, and to what. */
  times: number[] = [];
  versions: number[] = [];
  lastEndNs = 0;
  lastInvalidationNs = 0;
  readonly rows: Row[] = [];
  readonly orphans = new Set<number>();
  /** When its primary died. */
  readonly losses: number[] = [];
  /** Invalidations that may be lost. */
  readonly uncertain: { readonly endNs: number; readonly version: number; isLost: boolean }[] = [];
}

export class History {
  readonly #options: HistoryOptions;
  readonly #keys: KeyHistory[];
  /** Until when each process has reported everything. */
  readonly #reportedUntilNs = new Map<string, number>();
  #waiting: Row[] = [];
  readonly counts = { operations: 0, interleavings: 0, reads: 0, nearReads: 0, invalidations: 0, nothing: 0 };
  violations = 0;
  /** A few violations. */
  readonly described: string[] = [];
  /** The oldest near value that was served after the acknowledgement of its invalidation. */
  oldestNearMs = 0;
  staleNearReads = 0;
  /** Reads without the lease of a primary: all, those of an outdated version, and the largest age. */
  readonly unleased = { reads: 0, oldReads: 0, oldestMs: 0 };

  readonly replication = { lostInvalidations: 0, readsBehind: 0 };

  constructor(options: HistoryOptions) {
    this.#options = options;
    this.#keys = Array.from({ length: options.keys }, () => new KeyHistory());
  }

  /** A process starts at this time. */
  begins(source: string, ns: number): void {
    this.#reportedUntilNs.set(source, ns);
  }

  /** A process has died. The operations that it has not reported are not checked. */
  ends(source: string): void {
    this.#reportedUntilNs.delete(source);
  }

  /** Takes all further operations of a process that ended until `untilNs`. Those of a dead process are ignored. */
  tell(source: string, rows: Float64Array, untilNs: number): void {
    if (!this.#reportedUntilNs.has(source)) return;
    for (const row of rowsOf(rows)) this.#waiting.push(row);
    this.#reportedUntilNs.set(source, untilNs);
  }

  /** A process died while it stored this version without a lease: it may appear at any time. */
  orphaned(key: number, version: number): void {
    this.#keys[key].orphans.add(version);
  }

  /** The primary of these keys died at that time. */
  lost(keys: ReadonlySet<number>, ns: number): void {
    for (const number of keys) {
      const key = this.#keys[number];
      key.losses.push(ns);
      const from = key.times.findIndex((endNs) => endNs >= ns - REPLICATION_NS);
      if (from < 0) continue;
      const versions = key.versions.splice(from);
      for (const [i, endNs] of key.times.splice(from).entries())
        key.uncertain.push({ endNs, version: versions[i], isLost: false });
    }
  }

  /** Checks all rows that are complete. */
  check(): void {
    const untilNs = Math.min(...this.#reportedUntilNs.values());
    const ready = this.#waiting.filter((row) => row.endNs <= untilNs);
    this.#waiting = this.#waiting.filter((row) => row.endNs > untilNs);
    ready.sort((a, b) => a.endNs - b.endNs);
    for (const row of ready) this.#take(row);
  }

  #take(row: Row): void {
    const { counts } = this;
    const key = this.#keys[row.key];
    const isInvalidation = row.kind === INVALIDATED;
    counts.operations++;
    if (row.startNs < (isInvalidation ? key.lastEndNs : key.lastInvalidationNs)) counts.interleavings++;
    key.lastEndNs = row.endNs;
    key.rows.push(row);
    if (key.rows.length > 2 * SHOWN_ROWS) key.rows.splice(0, SHOWN_ROWS);
    if (isInvalidation) {
      key.lastInvalidationNs = row.endNs;
      counts.invalidations++;
      raise(key, row);
    } else if (row.kind === READ) {
      this.#checkRead(key, row);
    } else if (row.kind === READ_NOTHING) {
      this.#checkNothing(key, row);
    }
  }

  #checkRead(key: KeyHistory, row: Row): void {
    const floor = floorAt(key, row.startNs);
    this.counts.reads++;
    if (isNear(row)) this.counts.nearReads++;
    else if (row.staleMs > 0) this.unleased.reads++;
    if (row.version >= floor || key.orphans.has(row.version)) {
      this.#noteLost(key, row);
      return;
    }
    if (isNear(row)) this.#checkNear(key, row, row.version);
    else if (row.staleMs > 0) this.#checkUnleased(key, row, row.version);
    else this.#violated(key, row, `${row.version} was read where ${floor} was due`);
  }

  /** Counts invalidations that the read shows to be lost. */
  #noteLost(key: KeyHistory, { startNs, version }: Row): void {
    const behind = key.uncertain.filter((one) => one.endNs < startNs && one.version > version);
    if (behind.length === 0) return;
    this.replication.readsBehind++;
    for (const one of behind) {
      if (!one.isLost) this.replication.lostInvalidations++;
      one.isLost = true;
    }
  }

  /** Checks a near read of a version below the floor, by how long that has been below. */
  #checkNear(key: KeyHistory, row: Row, version: number): void {
    const ageMs = ageOf(key, row, version);
    const boundMs = this.#options.isNearExact ? 0 : row.staleMs + SLACK_MS;
    this.staleNearReads++;
    this.oldestNearMs = Math.max(this.oldestNearMs, ageMs);
    if (ageMs > boundMs)
      this.#violated(key, row, `a near value was ${ageMs} ms too old where ${boundMs} ms are allowed`);
  }

  /** Checks a read that no primary answered under its lease: it may be as old as the nodes reported. */
  #checkUnleased(key: KeyHistory, row: Row, version: number): void {
    const ageMs = ageOf(key, row, version);
    const boundMs = Math.min(row.staleMs, this.#options.maxStaleMs);
    this.unleased.oldReads++;
    this.unleased.oldestMs = Math.max(this.unleased.oldestMs, ageMs);
    if (ageMs <= boundMs) return;
    this.#violated(
      key,
      row,
      `${version}, read without a lease, was ${ageMs} ms too old where ${boundMs} ms are allowed`,
    );
  }

  #checkNothing(key: KeyHistory, row: Row): void {
    const { versionAt, isNothing } = this.#options;
    this.counts.nothing++;
    const newest = versionAt(row.key, row.endNs);
    const floor = floorAt(key, row.startNs);
    for (let version = floor; version <= newest; version++) if (isNothing(version)) return;
    let last = floor;
    while (last >= 0 && !isNothing(last)) last--;
    // No earlier version stands for nothing.
    if (isNear(row) && last >= 0) this.#checkNear(key, row, last);
    else if (row.staleMs > 0 && last >= 0) this.#checkUnleased(key, row, last);
    else this.#violated(key, row, `nothing was read where a version from ${floor} to ${newest} was due`);
  }

  #violated(key: KeyHistory, row: Row, what: string): void {
    this.violations++;
    if (this.described.length >= MAX_DESCRIBED) return;
    const shown = key.rows.slice(-SHOWN_ROWS).map((one) => `    ${describeRow(one, row.startNs)}`);
    this.described.push(`key ${row.key}: ${what}; what ended before it:\n${shown.join('\n')}`);
  }
}

const isNear = ({ flags }: Row): boolean => (flags & NEAR) !== 0;

/** How long the version was below the floor when it was read. */
function ageOf(key: KeyHistory, { startNs }: Row, version: number): number {
  return (startNs - key.times[key.versions.findIndex((one) => one > version)]) / 1e6;
}

function raise(key: KeyHistory, row: Row): void {
  if (row.version <= (key.versions.at(-1) ?? 0)) return;
  if (key.losses.some((ns) => row.startNs <= ns && row.endNs >= ns - REPLICATION_NS)) {
    key.uncertain.push({ endNs: row.endNs, version: row.version, isLost: false });
    return;
  }
  key.times.push(row.endNs);
  key.versions.push(row.version);
  if (key.times.length < 2 * FLOORS_KEPT) return;
  key.times.splice(0, FLOORS_KEPT);
  key.versions.splice(0, FLOORS_KEPT);
}

/** Returns the floor that the latest acknowledgement before this time has set. */
function floorAt({ times, versions }: KeyHistory, ns: number): number {
  return versions[countWhile(times, (endNs) => endNs < ns) - 1] ?? 0;
}
