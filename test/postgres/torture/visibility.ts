/**
 * Judges the promise of flags: once a write through a caching pool is visible in PostgreSQL, no cached query that begins afterwards
 * misses it. A write is known to be visible from the first time that anybody has seen its version or a later one, or when it has resolved.
 *
 * An exception applies to one write, or to one read, and never to a whole fault. The other promises of history.ts hold regardless. A write
 * that has failed, or whose process was killed before it could report it, is not in the history, and binds nobody.
 */
import type { Commit, History, Read, Span } from './history.js';

/** A flag is renewed every third of a second, and lasts for a second. */
const LATE_COMMIT_MS = 600;
/** A flag on every table is not renewed. */
const UNCLEAR_MS = 1_000;

/** How a write through a caching pool was announced. */
export interface Announcement {
  /** When the call began that has committed the write. */
  readonly startNs: number;
  readonly flag: 'rows' | 'tables' | 'every table';
  /** True if the writer has no channel, or has given up waiting for it. */
  readonly isUndelivered: boolean;
}

/** A version that PostgreSQL has revealed through a lock or a job. */
export interface Sighting {
  readonly subject: string;
  readonly version: number;
  readonly atNs: number;
}

export type Exception =
  | 'the reading process has no channel'
  | 'the write has not reached the channel'
  | 'the writer was frozen before a late commit'
  | 'an unclear statement was slow'
  | 'the primary of the cache was changing';

type Evidence = Pick<History, 'reads' | 'sightings' | 'freezes' | 'primaryChanges'>;

export class Visibility {
  readonly #evidence: Evidence;
  readonly #visibleNs = new Map<Commit, number>();

  /** @param commits The commits of each subject, in the order of their versions. */
  constructor(evidence: Evidence, commits: ReadonlyMap<string, readonly Commit[]>) {
    this.#evidence = evidence;
    const seen = new Map<string, Sighting[]>();
    for (const [subject, some] of commits)
      if (some.some(({ announcement }) => announcement !== undefined)) seen.set(subject, []);
    for (const sighting of evidence.sightings) seen.get(sighting.subject)?.push(sighting);
    for (const { subject, version, endNs } of evidence.reads)
      seen.get(subject)?.push({ subject, version, atNs: endNs });
    for (const [subject, sightings] of seen) {
      sightings.sort((a, b) => a.version - b.version);
      let firstNs = Number.POSITIVE_INFINITY;
      for (const commit of commits.get(subject)?.toReversed() ?? []) {
        while (Number(sightings.at(-1)?.version) >= commit.version)
          firstNs = Math.min(firstNs, Number(sightings.pop()?.atNs));
        firstNs = Math.min(firstNs, commit.acknowledgedNs);
        if (commit.announcement !== undefined) this.#visibleNs.set(commit, firstNs);
      }
    }
  }

  /** Returns 'binds' if the read must reflect the commit, and undefined if the promise says nothing about the two. */
  judge(commit: Commit, read: Read): 'binds' | Exception | undefined {
    const visibleNs = this.#visibleNs.get(commit) ?? Number.POSITIVE_INFINITY;
    if (commit.announcement === undefined || read.process === undefined || visibleNs >= read.startNs)
      return undefined;
    const { startNs, flag, isUndelivered } = commit.announcement;
    const { freezes, primaryChanges } = this.#evidence;
    const tookMs = (visibleNs - startNs) / 1e6;
    const isInCommit = (span: Span): boolean => span.startNs < visibleNs && startNs < span.endNs;
    if (read.lacksChannel) return 'the reading process has no channel';
    if (isUndelivered) return 'the write has not reached the channel';
    if (tookMs > LATE_COMMIT_MS && freezes.some((one) => one.process === commit.process && isInCommit(one)))
      return 'the writer was frozen before a late commit';
    if (flag === 'every table' && tookMs > UNCLEAR_MS) return 'an unclear statement was slow';
    return primaryChanges.some(isInCommit) ? 'the primary of the cache was changing' : 'binds';
  }
}
