/**
 * Judges the reads of the torture test after the fact. A *subject* is something that a value can depend on, such as the orders
 * of one user. Each write raises the versions of its subjects in the same transaction, and each loader returns the versions
 * that it has seen. A read must then reflect every commit that was acknowledged
 *
 *   - more than `maxLag` before the read began,
 *   - before a call of `caughtUp()` that had resolved when the read began, in any process,
 *   - by a caching pool of any process, with a confirmation, before the read began,
 *   - by a caching pool of its own process before it began, if the read is a cached query.
 *
 * A cached query must also reflect every write of a caching pool that was visible in PostgreSQL when it began (see visibility.ts).
 *
 * A failover counts as a commit that removes the versions which the new primary does not have. All times are nanoseconds of the
 * machine's monotonic clock.
 */
import { countWhile } from '../../harness/rows.js';
import { type Announcement, type Exception, type Sighting, Visibility } from './visibility.js';

export const MAX_LAG_MS = 1_000;

const NEIGHBORS_SHOWN = 4;

export interface Span {
  readonly startNs: number;
  readonly endNs: number;
}

/** What one call has returned for one subject. */
export interface Read extends Span {
  readonly subject: string;
  /** It is 0 if the subject has never been written. */
  readonly version: number;
  /** When the loader of the value began. It is unknown for a cached absence, and for a cached query. */
  readonly loadedNs: number | undefined;
  /** The process, the key and the outcome. */
  readonly source: string;
  /** The process that has sent a cached query. */
  readonly process?: string;
  /** It is set if that process has just taken the lock of the subject, or claimed a job for it. */
  readonly purpose?: 'lock' | 'job' | undefined;
  readonly lacksChannel?: boolean;
}

export interface Commit {
  readonly subject: string;
  readonly version: number;
  readonly acknowledgedNs: number;
  /** The process that has written through a caching pool. */
  readonly process?: string;
  /** True unless that pool has resolved the write without a confirmation, because the cache was slow. */
  readonly isConfirmed?: boolean;
  readonly announcement?: Announcement;
}

/** A read or a write through a caching pool. */
export interface QueryCall extends Span {
  readonly kind: 'read' | 'write';
  readonly error: string | undefined;
}

export interface Failover {
  /** The old primary had stopped by this time. */
  readonly atNs: number;
  /** The version of each subject on the new primary. */
  readonly surviving: ReadonlyMap<string, number>;
  /** The new primary writes no version below this, and the old one has written none as high. */
  readonly firstVersion: number;
}

export interface Note {
  readonly atNs: number;
  readonly text: string;
}

export interface Violation {
  readonly read: Read;
  readonly reason: string;
}

/** What the promise of flags has added to the others. */
export interface Coverage {
  /** The cached queries that had to reflect a write only because it was visible. It had not resolved with a confirmation yet. */
  readonly bound: Read[];
  /** For each cached query that has missed a visible write, the exception that allows it. */
  readonly excused: Exception[];
}

export class History {
  readonly reads: Read[] = [];
  readonly commits: Commit[] = [];
  /** The calls of `caughtUp()` that have resolved. */
  readonly catchUps: Span[] = [];
  readonly failovers: Failover[] = [];
  readonly queryCalls: QueryCall[] = [];
  /** The faults that close the connections to the database, each until everything has healed. */
  readonly outages: Span[] = [];
  readonly sightings: Sighting[] = [];
  /** The times in which a process has not run, whether because of a fault or of a busy machine. */
  readonly freezes: (Span & { readonly process: string })[] = [];
  /** The faults in which two running nodes of the cache can each be taken for the primary of a slot. */
  readonly primaryChanges: Span[] = [];
  /** The faults, and what the processes have logged. */
  readonly notes: Note[] = [];
  readonly #zeroNs: number;

  constructor(zeroNs: number) {
    this.#zeroNs = zeroNs;
  }

  /** Returns the reads that break a promise, in the order in which they began. */
  violations(): Violation[] {
    const caughtUpTo = this.#caughtUpTo();
    const commits = this.#survivingCommits();
    const visibility = new Visibility(this, commits);
    const violations: Violation[] = [];
    for (const read of this.reads) {
      const reason = this.#judge(read, commits.get(read.subject) ?? [], caughtUpTo(read.startNs), visibility);
      if (reason !== undefined) violations.push({ read, reason });
    }
    return violations.sort((a, b) => a.read.startNs - b.read.startNs);
  }

  coverage(): Coverage {
    const commits = this.#survivingCommits();
    const visibility = new Visibility(this, commits);
    const coverage: Coverage = { bound: [], excused: [] };
    for (const read of this.reads) {
      const ofSubject = commits.get(read.subject) ?? [];
      const latest = ofSubject[countWhile(ofSubject, (one) => visibility.judge(one, read) !== undefined) - 1];
      const verdict = latest && visibility.judge(latest, read);
      if (verdict === undefined || promiseOfPool(latest, read) !== undefined) continue;
      if (verdict === 'binds') coverage.bound.push(read);
      else if (read.version < latest.version) coverage.excused.push(verdict);
    }
    return coverage;
  }

  /** Describes the calls of caching pools that have failed although the database was available. */
  unexplainedErrors(): string[] {
    const isInOutage = (call: Span): boolean =>
      this.outages.some(({ startNs, endNs }) => startNs < call.endNs && call.startNs < endNs);
    return this.queryCalls
      .filter((call) => call.error !== undefined && !isInOutage(call))
      .map(
        ({ kind, endNs, error }) =>
          `A ${kind} of a caching pool has failed at ${this.#time(endNs)}: ${error}`,
      );
  }

  /** Returns the violation, followed by the history of its subject from shortly before the value was loaded. */
  describe({ read, reason }: Violation): string {
    const readText = ({ source, version, endNs, loadedNs }: Read): string =>
      `${source} returns version ${version} at ${this.#time(endNs)}${loadedNs === undefined ? '' : `, loaded at ${this.#time(loadedNs)}`}`;
    const commits = this.commits.filter(({ subject }) => subject === read.subject);
    const fromNs = (read.loadedNs ?? read.startNs) - 2 * MAX_LAG_MS * 1e6;
    const earlierReads = this.reads.filter((one) => one.subject === read.subject && one.endNs < read.endNs);
    const events = [
      ...this.notes,
      ...commits.map(({ acknowledgedNs, version }) => ({
        atNs: acknowledgedNs,
        text: `Version ${version} is committed.`,
      })),
      ...[...earlierReads.slice(-NEIGHBORS_SHOWN), read].map((one) => ({
        atNs: one.startNs,
        text: readText(one),
      })),
    ];
    const lines = this.timeline(events.filter(({ atNs }) => atNs >= fromNs && atNs <= read.endNs));
    return [`The read of ${read.subject} at ${this.#time(read.startNs)} ${reason}.`, ...lines].join('\n');
  }

  timeline(notes: readonly Note[] = this.notes): string[] {
    return notes
      .toSorted((a, b) => a.atNs - b.atNs)
      .map(({ atNs, text }) => `${this.#time(atNs).padStart(11)}  ${text}`);
  }

  #judge(
    read: Read,
    commits: readonly Commit[],
    caughtUpNs: number,
    visibility: Visibility,
  ): string | undefined {
    const brokenPromise = (atNs: number): string | undefined => {
      if (atNs < read.startNs - MAX_LAG_MS * 1e6) return `more than ${MAX_LAG_MS} ms earlier`;
      return atNs < caughtUpNs ? `before caughtUp() at ${this.#time(caughtUpNs)}` : undefined;
    };
    for (const failover of this.failovers) {
      const when = hasLost(failover, read) ? brokenPromise(failover.atNs) : undefined;
      if (when !== undefined) return `returns version ${read.version}, which a failover lost ${when}`;
    }
    const missed = countWhile(commits, ({ version }) => version <= read.version);
    for (let at = missed; at < commits.length; at++) {
      const when = brokenPromise(commits[at].acknowledgedNs) ?? promiseOfPool(commits[at], read);
      if (when !== undefined) return `misses version ${commits[at].version}, which was committed ${when}`;
    }
    const visible = commits.slice(missed).find((commit) => visibility.judge(commit, read) === 'binds');
    const after = read.purpose === undefined ? '' : `, after a ${read.purpose}`;
    return (
      visible &&
      `misses version ${visible.version} by ${visible.process}, which was visible in PostgreSQL${after}`
    );
  }

  /** Returns the commits of each subject, in the order of their versions. */
  #survivingCommits(): Map<string, Commit[]> {
    const bySubject = new Map<string, Commit[]>();
    for (const commit of this.commits.toSorted((a, b) => a.version - b.version)) {
      if (this.failovers.some((failover) => hasLost(failover, commit))) continue;
      if (!bySubject.has(commit.subject)) bySubject.set(commit.subject, []);
      bySubject.get(commit.subject)?.push(commit);
    }
    return bySubject;
  }

  /** Returns a function that finds the latest start among the calls of `caughtUp()` that had resolved by a given time. */
  #caughtUpTo(): (ns: number) => number {
    const calls = this.catchUps.toSorted((a, b) => a.endNs - b.endNs);
    const latestStarts = [Number.NEGATIVE_INFINITY];
    for (const [at, { startNs }] of calls.entries()) latestStarts.push(Math.max(latestStarts[at], startNs));
    return (ns) => latestStarts[countWhile(calls, ({ endNs }) => endNs < ns)];
  }

  #time(ns: number): string {
    return `${((ns - this.#zeroNs) / 1e9).toFixed(3)} s`;
  }
}

/** Returns true if the value was older than `maxLag`. Only a process that follows the database may return such a value. */
export function isWarm({ startNs, loadedNs = startNs }: Read): boolean {
  return startNs - loadedNs > MAX_LAG_MS * 1e6;
}

function promiseOfPool({ acknowledgedNs, process, isConfirmed }: Commit, read: Read): string | undefined {
  if (process === undefined || acknowledgedNs >= read.startNs) return undefined;
  if (process === read.process) return 'by the same process';
  return isConfirmed ? `and confirmed by ${process}` : undefined;
}

function hasLost({ surviving, firstVersion }: Failover, { subject, version }: Read | Commit): boolean {
  return version > (surviving.get(subject) ?? 0) && version < firstVersion;
}
