/** The promises of cached queries. All times here are true times. liveness.ts checks that the cache is also useful. */
import { Violation } from '../checker.js';
import { DRIFT } from './host.js';
import type { Read } from './read.js';
import type { World } from './world.js';

export const MAX_LAG_MS = 5_000;

export interface Commit {
  readonly tags: readonly string[];
  readonly position: number;
  readonly timeMs: number;
  /** True if a delivered flag has covered the commit. */
  readonly isCovered: boolean;
  /** When the write resolved, if its mark was confirmed by then, or it needed none. */
  confirmedMs?: number;
  /** When the write resolved, if no fault has kept it from delivering its flags. */
  flaggedMs?: number;
}

/** Each checker returns true if a read must not miss an earlier commit. */
const CHECKERS: Record<string, (commit: Commit, read: Read) => boolean> = {
  'a visible write': ({ isCovered }, { hasChannel }) => isCovered && hasChannel,
  'a confirmed write': ({ confirmedMs }, { startMs }) => confirmedMs !== undefined && confirmedMs < startMs,
  'a resolved write': ({ flaggedMs }, { startMs, hasChannel }) =>
    hasChannel && flaggedMs !== undefined && flaggedMs < startMs,
  'a commit beyond maxLag': ({ timeMs }, { startMs }) => timeMs + MAX_LAG_MS / (1 - DRIFT) < startMs,
};

export function checkRead(read: Read, result: number): void {
  const { world, id } = read.process;
  const commits = world.commits.get(read.query) ?? [];
  for (let at = commits.length - 1; at >= 0 && commits[at].position >= result; at--) {
    const commit = commits[at];
    if (commit.timeMs >= read.startMs) continue;
    for (const [what, applies] of Object.entries(CHECKERS))
      check(
        !applies(commit, read),
        world,
        `A read of ${read.query} by ${id} has missed ${what} from ${Math.round(commit.timeMs)} ms`,
      );
  }
}

export function checkIsCovered(isCovered: boolean, world: World): void {
  check(isCovered, world, 'No flag has covered a commit, although there was no fault');
}

export function check(holds: boolean, world: World, problem: string): void {
  if (!holds)
    throw new Violation(`${problem} (at ${Math.round(world.nowMs)} ms) with the seed ${world.seed}.`);
}
