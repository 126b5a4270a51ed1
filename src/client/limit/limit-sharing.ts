/**
 * Divides the concurrency limit of each loader group among the processes that need it:
 *
 *   a busy process                 the limit divided by the number of busy processes
 *   an idle or waking process      the limit divided by the number of all processes
 *
 * A new process cannot know how many others are starting with it. It takes little until it has been counted: see START_STEPS.
 *
 * Hits make a process busy too (see activity.pure.ts), because they turn into loads when the cache goes down. The busy
 * processes together keep to the limit. If idle ones wake while the cache is down, they can add as much again.
 *
 * Several caches in one process share a single limit if they have the same servers, prefix and groups. For example, a
 * development server may create a new cache after every edit and never close the previous ones.
 *
 *   cache 1 ─┐
 *   cache 2 ─┼─> one queue for each group, limited to the share of the process
 *   cache 3 ─┘
 *      └─ only the newest open cache subscribes to the channels on which the processes count each other
 */

import {
  CHANNEL_START,
  type FeedSources,
  ProcessCountEstimate,
  type ProcessCounting,
  type Timer,
  type TimeSource,
} from '../../engines/index.js';
import type { Reporter } from '../observe/reporter.js';
import type { LoaderGroup, LoadQueue } from './loader-group.js';

/**
 * A hot reload may evaluate this module again, so its state is kept on the global object. Other versions of the library
 * may find the state there. Increase the number in the symbol's name whenever you change `ProcessShare` or a type that
 * it uses.
 */
const SHARES: unique symbol = Symbol.for('nuthatch.processShares.4');

/**
 * A new process assumes at least this many processes, for at most this long. The first step ends with the first count, and the
 * others once the other processes have had time to be counted too. The last one applies only if a server has accepted the
 * connection, because many processes that start at once can make it slow.
 */
const START_STEPS = [
  { processes: Number.MAX_SAFE_INTEGER, ms: 250 },
  { processes: 10, ms: 1_750 },
  { processes: 10, ms: 8_000 },
] as const;

/** The state that is shared by the caches of one process that have the same servers, prefix and groups. */
interface ProcessShare {
  /** The groups by the names of their channels. */
  readonly groups: Map<string, SharedGroup>;
  /** The open caches, oldest first. */
  readonly members: Member[];
  /** The channel subscription, which the newest open cache holds. */
  counter: ProcessCounting | undefined;
  /** The number of hits of all members at the last poll. A process that has just started counts as in use. */
  hits: number | undefined;
  /** The index in START_STEPS, or its length once the process has started. */
  step: number;
  stepTimer: Timer | undefined;
  hasReachedServer: boolean;
}

interface SharedGroup {
  readonly queue: LoadQueue;
  readonly cap: number;
  /** The number of processes by which the limit is divided, unless this one is starting. */
  processes: number;
  readonly all: ProcessCountEstimate;
  busy: ProcessCountEstimate;
}

interface Member {
  /** Subscribes with the connection options of this cache. */
  subscribe(): ProcessCounting;
  countHits(): number;
}

export interface LimitSharingOptions {
  readonly prefix: string;
  readonly groups: ReadonlyMap<string, LoaderGroup>;
  readonly feeds: FeedSources;
  /** Returns the number of hits of the cache so far. It is polled, so that a hit costs nothing more. */
  readonly countHits: () => number;
  readonly reporter: Reporter;
  readonly time: TimeSource;
}

export class LimitSharing {
  #leave: (() => void) | undefined;

  constructor({ prefix, groups: groupsByName, feeds, countHits, reporter, time }: LimitSharingOptions) {
    const { startProcessCounter, serversId } = feeds;
    if (startProcessCounter === undefined) return;
    const groups = new Map<string, LoaderGroup>();
    for (const group of groupsByName.values()) groups.set(CHANNEL_START + prefix + group.name, group);
    const id = JSON.stringify([serversId, [...groups].map(([channel, { options }]) => [channel, options])]);
    const shares = ((globalThis as { [SHARES]?: Map<string, ProcessShare> })[SHARES] ??= new Map());
    const share: ProcessShare = shares.get(id) ?? {
      groups: new Map(),
      members: [],
      counter: undefined,
      hits: undefined,
      step: -1,
      stepTimer: undefined,
      hasReachedServer: false,
    };
    shares.set(id, share);
    for (const [channel, group] of groups) {
      const shared = share.groups.get(channel) ?? sharedGroupOf(group);
      share.groups.set(channel, shared);
      group.queue = shared.queue;
      group.beforeLoad = () => share.counter?.recordRead();
    }
    const subscribe = (): ProcessCounting =>
      startProcessCounter([...groups.keys()], {
        isInUse: () => isInUse(share),
        onCount: (channel, counts, isBusy) => {
          const shared = share.groups.get(channel);
          if (shared === undefined) return;
          shared.all.recordCount(counts.all, time.now());
          shared.busy.recordCount(counts.busy, time.now());
          shared.processes = (isBusy ? shared.busy : shared.all).size;
          divide(share, time, isBusy ? START_STEPS.length : 1);
        },
        onWake: () => {
          for (const group of share.groups.values()) group.processes = group.all.size;
          divide(share, time);
        },
        onReached: () => {
          share.hasReachedServer = true;
        },
        onThaw: () => {
          for (const group of share.groups.values()) group.busy = new ProcessCountEstimate(1);
        },
        onCountUnknown: () => {
          for (const { all, busy } of share.groups.values()) {
            all.recordOutage();
            busy.recordOutage();
          }
        },
        onRefused: (error) => {
          divide(share, time, START_STEPS.length);
          reporter.cacheError('fleet', undefined, error);
        },
      });
    const member: Member = { subscribe, countHits };
    share.members.push(member);
    divide(share, time);
    subscribeNewest(share);
    this.#leave = () => {
      const index = share.members.indexOf(member);
      share.members.splice(index, 1);
      if (index === share.members.length) subscribeNewest(share);
      if (share.members.length > 0) return;
      divide(share, time, START_STEPS.length);
      shares.delete(id);
    };
  }

  close(): void {
    this.#leave?.();
    this.#leave = undefined;
  }
}

function sharedGroupOf({ queue, options: { cap, processes } }: LoaderGroup): SharedGroup {
  return {
    queue,
    cap,
    processes,
    all: new ProcessCountEstimate(processes),
    busy: new ProcessCountEstimate(processes),
  };
}

/** Sets the share of each group, after advancing to at least this step of the start. */
function divide(share: ProcessShare, time: TimeSource, step = 0): void {
  if (step > share.step) {
    share.step = step;
    share.stepTimer?.cancel();
    const ms = START_STEPS.at(step)?.ms;
    const next = (): void =>
      divide(share, time, step === 0 || share.hasReachedServer ? step + 1 : START_STEPS.length);
    if (ms !== undefined) share.stepTimer = time.later(next, ms, false);
  }
  const least = START_STEPS.at(share.step)?.processes ?? 1;
  for (const { queue, cap, processes } of share.groups.values())
    queue.setShare(cap, Math.max(least, processes), time.now());
}

function isInUse(share: ProcessShare): boolean {
  const before = share.hits;
  share.hits = share.members.reduce((sum, member) => sum + member.countHits(), 0);
  return share.hits !== before || [...share.groups.values()].some(({ queue }) => queue.stats().running > 0);
}

/** The newest cache subscribes because it has the latest options, such as a corrected password. */
function subscribeNewest(share: ProcessShare): void {
  share.counter?.close();
  share.counter = share.members.at(-1)?.subscribe();
}
