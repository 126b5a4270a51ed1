/**
 * Raises barriers around the invalidations that reach their keys one after another: a tag on several nodes, a batch of keys,
 * and a prefix. Without a barrier, a value could be rebuilt from another one that the same call is about to delete:
 *
 *   invalidation   deletes the page ──────────────────────────────────────────────────── deletes the settings
 *   a loader                          misses the page, reads the settings, stores the page
 *
 * The barrier is up on a node before the invalidation reaches it, and stays up until the invalidation has reached all keys. A
 * loader waits for the barriers of its node before it reads other values (load/nested-reads.ts).
 *
 * Neither raising nor lowering delays the invalidation. If the barrier was lost or came too late, and a loader may have
 * passed it, the invalidation runs again. See docs/internals/decisions/0056-values-built-from-other-values.md.
 */
import { UNCHECKED_MS } from '../../store/index.js';
import { ClientError } from '../errors/errors.js';
import { warnOnce } from '../errors/warnings.js';
import { OngoingWork } from '../promises/ongoing-work.js';
import { leaseClock, type Timer, type TimeSource } from '../time/time-source.js';
import { LeaseTokens } from './redis/lease-tokens.js';

/** How long a barrier stays up if its process dies. Loaders wait for about as long. */
export const BARRIER_MS = 1_500;
/** The longest duration of a barrier whose process has been too busy to renew it in time. */
const MAX_BARRIER_MS = 15_000;
/** The deadline for raising, renewing or lowering a barrier. */
export const BARRIER_DEADLINE_MS = 1_000;
const RENEWAL_MS = BARRIER_MS / 3;
/** Calls that begin within this time share a barrier. A longer time would make loaders wait for later calls. */
const SHARING_MS = 1;
/**
 * While no loader asks for barriers, one stays up for this long, and all calls in that time share it. An application that
 * composes nothing thus sends few commands for them. The barrier stays young enough to need no check.
 */
const QUIET_SHARING_MS = UNCHECKED_MS / 2;
/**
 * With this many barriers in use, further calls share one for the whole cache, for CROWDED_SHARING_MS each. Without a bound,
 * a burst of calls would block Redis, where each command for a barrier takes time in proportion to their number.
 */
export const MAX_SEPARATE_BARRIERS = 16;
const CROWDED_SHARING_MS = 100;
/** Each step of a resize can break a barrier. This is the same limit that a scan has for such steps. */
const MAX_ROUNDS = 32;

/** A round passes this to `cover` if it consists of several calls, whose names it does not know. */
export const EVERY_NAME = '\0every name';

/** A server on which barriers are raised. */
export interface BarrierSite {
  /** True if the server gets a barrier before any invalidation that is sent after it. */
  readonly keepsOrder: boolean;
  /** Raises or renews a barrier for its `durationMs`. */
  raise(barrier: RaisedBarrier, isRenewal: boolean): Promise<BarrierState>;
  lower(barrier: RaisedBarrier): Promise<void> | undefined;
}

export interface RaisedBarrier {
  readonly id: string;
  /** The prefix of the keys whose loaders have to wait, including the prefix of the cache. */
  readonly prefix: string;
  /** When the barrier was first needed, on the `leaseClock`. */
  readonly startMs: number;
  /** How long the barrier stays up unless it is renewed. */
  readonly durationMs: number;
}

export interface BarrierState {
  /** False if a loader could have passed the barrier since it was first needed. */
  readonly isIntact: boolean;
  /** False only if it is certain that no loader has ever read the keys of the server. */
  readonly hasLoaders: boolean;
  /** True if no loader has recently asked the server for barriers, so that keeping one up is unlikely to delay any. */
  readonly isQuiet?: boolean;
}

/** The state that a server without barriers reports. Running an invalidation again would not help there. */
export const NO_BARRIER: BarrierState = Object.freeze({ isIntact: true, hasLoaders: false });

/** One attempt to run an invalidation. It passes the name of each key, tag or prefix to `cover` before it sends it. */
export type Round<T> = (cover: (name: string) => void, isRepeated: boolean) => Promise<T>;

export class Barriers {
  /** The prefix of the cache. */
  readonly prefix: string;
  readonly #parts: BarrierParts;
  readonly #ids: LeaseTokens;
  /** The barriers that are up, with the newest one last. */
  readonly #barriers: Barrier[] = [];

  constructor(prefix: string, time: TimeSource) {
    this.prefix = prefix;
    this.#parts = { time, now: leaseClock(time), lowering: new OngoingWork() };
    this.#ids = new LeaseTokens(time);
  }

  /**
   * Runs an invalidation behind a barrier for the keys with a prefix. Resolves to the result of the first round.
   *
   * @param isFinal Returns true if the call cannot be acknowledged anyway, so that another round would be pointless.
   */
  async run<T>(prefix: string, round: Round<T>, isFinal?: () => boolean): Promise<T> {
    const barrier = this.#join(prefix);
    try {
      let first: T | undefined;
      for (let rounds = 0; rounds < MAX_ROUNDS; rounds++) {
        const { breaks } = barrier;
        const roundStartMs = this.#parts.now();
        const result = await round(barrier.cover, rounds > 0);
        if (rounds === 0) first = result;
        if (isFinal?.() === true) return first as T;
        // The barrier may have been lost before this call joined it, so its own age counts.
        const checking = barrier.check(this.#parts.now() - barrier.startMs >= UNCHECKED_MS);
        if (checking !== undefined) await checking;
        if (!barrier.mayHaveLeakedSince(breaks)) return first as T;
        // If a blocked event loop has delayed the renewals, the barrier would otherwise expire in every round.
        barrier.lengthenTo(2 * (this.#parts.now() - roundStartMs));
      }
      const message = `The invalidation ran ${MAX_ROUNDS} times, but the servers kept changing or this process was blocked, so a value may have been rebuilt from stale data. Try again.`;
      throw new ClientError('NODE_DOWN', message, { mayHaveRun: true });
    } finally {
      this.#leave(barrier);
    }
  }

  /** A driver calls this right before it sends the invalidation of a key, a tag or a prefix. */
  raiseFor(name: string, site: BarrierSite): void {
    for (const barrier of this.#barriers)
      if (barrier.names.has(name) || barrier.names.has(EVERY_NAME)) barrier.raiseAt(site);
  }

  /** Lowers the barriers that no call is using, and waits until they are down. */
  settled(): Promise<void> {
    for (const barrier of this.#barriers.filter(({ calls }) => calls === 0)) this.#lower(barrier);
    return this.#parts.lowering.settled();
  }

  #join(wanted: string): Barrier {
    const isCrowded = this.#barriers.length >= MAX_SEPARATE_BARRIERS;
    const [prefix, sharingMs] = isCrowded ? [this.prefix, CROWDED_SHARING_MS] : [wanted, SHARING_MS];
    const nowMs = this.#parts.now();
    let barrier = this.#barriers.findLast((each) => each.prefix === prefix);
    if (barrier === undefined || nowMs - barrier.startMs >= Math.max(sharingMs, barrier.quietMs)) {
      barrier = new Barrier(this.#ids.next(), prefix, nowMs, this.#parts);
      this.#barriers.push(barrier);
    }
    barrier.calls++;
    return barrier;
  }

  #leave(barrier: Barrier): void {
    if (--barrier.calls > 0 || barrier.loweringTimer !== undefined) return;
    const { now, time } = this.#parts;
    const leftMs = barrier.startMs + barrier.quietMs - now();
    const lowerIfUnused = (): void => {
      barrier.loweringTimer = undefined;
      if (barrier.calls === 0) this.#lower(barrier);
    };
    if (leftMs > 0) barrier.loweringTimer = time.later(lowerIfUnused, Math.ceil(leftMs), false);
    else this.#lower(barrier);
  }

  #lower(barrier: Barrier): void {
    barrier.loweringTimer?.cancel();
    this.#barriers.splice(this.#barriers.indexOf(barrier), 1);
    barrier.lower();
  }
}

/** Invalidates tags on several nodes. An engine that no cache has created has no barriers. */
export function invalidateTagsBehind(
  barriers: Barriers | undefined,
  tags: readonly string[],
  invalidate: () => Promise<unknown>,
): Promise<void> {
  const round: Round<void> = async (cover) => {
    for (const tag of tags) cover(tag);
    await invalidate();
  };
  return barriers === undefined ? round(() => {}, false) : barriers.run(barriers.prefix, round);
}

interface BarrierParts {
  readonly time: TimeSource;
  readonly now: () => number;
  readonly lowering: OngoingWork;
}

export class Barrier implements RaisedBarrier {
  readonly id: string;
  readonly prefix: string;
  readonly startMs: number;
  /** It only grows, and never beyond MAX_BARRIER_MS. A site learns of a new value with the next raise or renewal. */
  durationMs = BARRIER_MS;
  /**
   * The keys, tags and prefixes that are invalidated behind this barrier. A name is added before its invalidation is sent, and
   * is never removed, so that a retry of that invalidation also raises the barrier.
   */
  readonly names = new Set<string>();
  readonly cover = (name: string): void => void this.names.add(name);
  /** The number of running calls that share the barrier. It is lowered only while this is 0, and no call joins it afterwards. */
  calls = 0;
  /** How often the barrier has turned out not to be intact. It only grows, so a round can tell whether that happened meanwhile. */
  breaks = 0;
  /** This is set while a quiet barrier waits for the end of `quietMs`. If a call is using it by then, that call lowers it. */
  loweringTimer: Timer | undefined;
  /** True once any site has reported loaders, or could not be asked. It never becomes false again. */
  #hasLoaders = false;
  /** It is undefined until the first site has replied. After that, it is true only as long as every reply has been quiet. */
  #isQuiet: boolean | undefined;
  readonly #parts: BarrierParts;
  /**
   * The state of the barrier at each site that may have it. Unless the state is 'up', the next invalidation for that site raises
   * the barrier again. A 'lost' barrier is not renewed, because a former primary would report the loss after every round.
   */
  readonly #sites = new Map<BarrierSite, 'up' | 'uncertain' | 'lost'>();
  /** The first replies of the sites that do not keep the order. They say whether the barrier was in time, and never reject. */
  readonly #verdicts: Promise<void>[] = [];
  /** The next renewal, which the calls that finish in one tick share. It is set only until that renewal is sent. */
  #renewal: Promise<unknown> | undefined;
  /** The timer for the periodic renewals. It runs from the first raise until the barrier is lowered. */
  #timer: Timer | undefined;

  constructor(id: string, prefix: string, startMs: number, parts: BarrierParts) {
    this.id = id;
    this.prefix = prefix;
    this.startMs = startMs;
    this.#parts = parts;
  }

  /** How long after its start the barrier stays up even without calls. */
  get quietMs(): number {
    return this.#isQuiet === true ? QUIET_SHARING_MS : 0;
  }

  lengthenTo(ms: number): void {
    this.durationMs = Math.min(MAX_BARRIER_MS, Math.max(this.durationMs, Math.ceil(ms)));
  }

  raiseAt(site: BarrierSite): void {
    if (this.#sites.get(site) === 'up') return;
    this.#sites.set(site, 'up');
    this.#timer ??= this.#renewLater();
    const raised = site.raise(this, false).then(this.#note, (error) => {
      // If the connection has failed or refuses commands, so does the invalidation behind the barrier, whose retry raises it again.
      if (!site.keepsOrder) this.#note({ isIntact: false, hasLoaders: true });
      if (error instanceof ClientError && !error.mayHaveRun) this.#sites.delete(site);
      else this.#sites.set(site, 'uncertain');
    });
    if (!site.keepsOrder) this.#verdicts.push(raised);
  }

  /** Finds out whether the barrier is intact. Returns undefined if that is already known. */
  check(isSlow: boolean): Promise<unknown> | undefined {
    if (isSlow) return Promise.all(this.#verdicts).then(() => this.#renew());
    return this.#verdicts.length === 0 ? undefined : Promise.all(this.#verdicts);
  }

  mayHaveLeakedSince(breaks: number): boolean {
    return this.breaks > breaks && this.#hasLoaders;
  }

  lower(): void {
    this.#timer?.cancel();
    for (const site of this.#sites.keys()) {
      const lowered = site.lower(this);
      // A barrier that cannot be lowered expires.
      if (lowered !== undefined) this.#parts.lowering.add(lowered).catch(() => {});
    }
    this.#sites.clear();
  }

  readonly #note = ({ isIntact, hasLoaders, isQuiet = false }: BarrierState): void => {
    this.#isQuiet = isQuiet && this.#isQuiet !== false;
    if (!isIntact) this.breaks++;
    this.#hasLoaders ||= hasLoaders;
  };

  #renewLater(): Timer {
    const onDue = (): void => {
      this.#timer = this.#renewLater();
      void this.#renew();
    };
    return this.#parts.time.later(onDue, RENEWAL_MS, false);
  }

  #renew(): Promise<unknown> {
    this.#renewal ??= Promise.resolve().then(() => {
      this.#renewal = undefined;
      return Promise.all([...this.#sites.keys()].map((site) => this.#renewAt(site)));
    });
    return this.#renewal;
  }

  async #renewAt(site: BarrierSite): Promise<void> {
    if (this.#sites.get(site) === 'lost') return;
    try {
      const state = this.calls > 0 ? await site.raise(this, true) : NO_BARRIER;
      this.#note(state);
      // Without loaders, the running rounds are not run again, so they still need the barrier at this site.
      if (!state.isIntact && this.#hasLoaders && this.#sites.has(site)) this.#sites.set(site, 'lost');
    } catch {
      this.#sites.delete(site);
      this.#note({ isIntact: false, hasLoaders: true });
    }
  }
}

export function warnOfDeniedBarrier({ message }: ClientError): void {
  warnOnce({
    code: 'BARRIER_DENIED',
    message: `A value that is built from other cached values can stay stale after deleteByTag, deleteMany or deleteByPrefix, because the server has denied a command or a login. Let the user of the cache log in to every node, write all keys with its prefix, and on Nuthatch also run LEASE.BARRIER and LEASE.BARRIERAGE. ${message}`,
  });
}
