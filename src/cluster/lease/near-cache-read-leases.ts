/**
 * The node's side of the read leases of near caches. It tracks which clients may still serve a value that has changed
 * on this node, so that the reply to the write can wait for them. docs/internals/cluster.md describes the protocol.
 *
 * - Each invalidation push is remembered until the client confirms it, or until the client's read lease has ended. The
 *   client chooses the length of its read lease, which counts from the last grant before the push.
 * - The reply to a write waits for the pushes that are remembered at that moment and concern its keys, or all keys.
 *
 * Times come from the monotonic clock. If that clock stands still, replies only wait longer, which is safe.
 *
 * Calls take amortized constant time for each length of read lease that is in use. `waitFor` takes one step per key, and
 * `visitAwaited` one per client and push. At most MAX_PUSHES pushes are remembered. Beyond that, all replies wait until the
 * read leases of the affected clients have ended.
 */
import { DEFAULT_READ_LEASE_MS, READ_LEASE_MS } from '../../base/index.js';
import { graceMs } from '../../topology/index.js';

/** This long after the node has granted a read lease, even the longest one has certainly ended on the client's clock too. */
export const READ_LEASE_GRACE_MS = graceOf(READ_LEASE_MS);
const DEFAULT_GRACE_MS = graceOf(DEFAULT_READ_LEASE_MS);

/** This many remembered pushes take about 15 MB. */
export const MAX_PUSHES = 100_000;

const NEVER = Number.NEGATIVE_INFINITY;
/** Stands for all keys. */
const ALL = undefined;

type Key = string | typeof ALL;

/** A connection that holds a read lease, or held one that may not have ended yet. */
interface Holder {
  untilMs: number;
  /** The length of the read lease that ends at `untilMs`. */
  leaseMs: number;
  /** The list of the connection's unconfirmed pushes, oldest first. */
  first: Push | undefined;
  last: Push | undefined;
}

interface Push {
  /** The number of the push within its connection, starting at 1. */
  readonly number: number;
  readonly untilMs: number;
  readonly group: PushGroup;
  next: Push | undefined;
}

/** Either the pushes of one key, or everything that one reply waits for. */
class PushGroup {
  readonly key: Key;
  readonly isWait: boolean;
  /** The number of unconfirmed pushes and unsettled earlier groups that this group waits for. */
  left = 0;
  /** The time at which the last of their read leases ends. */
  untilMs = NEVER;
  /** The groups that wait for this one. Once there are any, later pushes go into a new group. */
  readonly waiting: PushGroup[] = [];

  constructor(key: Key, isWait: boolean) {
    this.key = key;
    this.isWait = isWait;
  }

  add(untilMs: number): void {
    this.left++;
    this.untilMs = Math.max(this.untilMs, untilMs);
  }

  waitFor(group: PushGroup | undefined): void {
    if (group === undefined) return;
    group.waiting.push(this);
    this.add(group.untilMs);
  }

  isSettled(nowMs: number): boolean {
    return this.left === 0 || nowMs >= this.untilMs;
  }
}

export class ReadLeases {
  /** Called when a reply has nothing left to wait for. It is not called when a wait ends because time has passed. */
  onSettled: () => void = () => {};
  /** The holders by connection. */
  readonly #holders = new Map<number, Holder>();
  /** The same holders, by the length of their read leases. Each of these maps is in the order in which the leases end. */
  readonly #byLength = new Map<number, Map<number, Holder>>();
  /** The newest group of each key that has unconfirmed pushes. */
  readonly #groups = new Map<Key, PushGroup>();
  /** The waits of replies by their number, oldest first. */
  readonly #waits = new Map<number, PushGroup>();
  #lastWait = 0;
  #pushes = 0;
  /** Until this time, the previous primary or process may have granted read leases. */
  #begunMs = NEVER;
  /** The time until which every reply has to wait. */
  #allWaitUntilMs = NEVER;
  /** The time until which clients whose connections are closed may still hold a read lease. */
  #closedUntilMs = NEVER;

  /**
   * Clients may still hold read leases from the previous process, so replies have to wait at first.
   *
   * @param startMs A time by which the previous process had certainly exited, such as the start of this one.
   */
  constructor(startMs: number) {
    this.begin(startMs);
  }

  /**
   * Must be called when this node becomes a primary or starts a new epoch. Clients and replicas may still hold read
   * leases from the previous primary.
   */
  begin(nowMs: number): void {
    this.#begunMs = Math.max(this.#begunMs, nowMs);
  }

  /**
   * Records that a client has sent LEASE.PUSHES.
   *
   * @param pushes The number of pushes that the client has read.
   * @param leaseMs The length of the read lease that the answer grants, from 0 for none to READ_LEASE_MS. Only a standalone
   *   node, or a primary that holds its write lease, may grant one.
   */
  heartbeat(connection: number, pushes: number, leaseMs: number, nowMs: number): void {
    this.forgetLapsed(nowMs);
    const holder = this.#holders.get(connection);
    const hasSettled = holder !== undefined && this.#confirm(holder, pushes, nowMs);
    if (leaseMs > 0) this.#grant(connection, holder, leaseMs, nowMs);
    if (hasSettled) this.onSettled();
  }

  /**
   * Records that a push has notified a client of a change.
   *
   * @param key The key that has changed, or undefined for all keys.
   * @param number The number of pushes that were sent on this connection, including this one.
   * @returns False if the client holds no read lease, so that it need not confirm the push.
   */
  pushed(connection: number, key: string | undefined, number: number, nowMs: number): boolean {
    const holder = this.#holders.get(connection);
    if (holder === undefined || holder.untilMs <= nowMs) return false;
    const { untilMs } = holder;
    if (this.#pushes >= MAX_PUSHES) {
      this.#allWaitUntilMs = Math.max(this.#allWaitUntilMs, untilMs);
      return true;
    }
    const group = this.#openGroup(key);
    group.add(untilMs);
    const push: Push = { number, untilMs, group, next: undefined };
    if (holder.last === undefined) holder.first = push;
    else holder.last.next = push;
    holder.last = push;
    this.#pushes++;
    return true;
  }

  /** Must be called when all keys are removed, in addition to calling `pushed` for each open connection. */
  flushed(): void {
    this.#allWaitUntilMs = Math.max(this.#allWaitUntilMs, this.#closedUntilMs);
  }

  /** Records that a connection was closed. Its client may serve what it read until its read lease ends. */
  closed(connection: number): void {
    this.#closedUntilMs = Math.max(this.#closedUntilMs, this.#holders.get(connection)?.untilMs ?? NEVER);
  }

  /** Records that the client no longer serves anything that it read over this connection. */
  released(connection: number): void {
    const holder = this.#holders.get(connection);
    if (holder !== undefined && this.#forget(connection, holder)) this.onSettled();
  }

  get hasHolders(): boolean {
    return this.#holders.size > 0;
  }

  /** Returns whether the client of this connection may hold a read lease, even if the connection is closed. */
  isHolder(connection: number): boolean {
    return this.#holders.has(connection);
  }

  /** Returns false if no reply currently has to wait. */
  mustWait(nowMs: number): boolean {
    return (
      this.#groups.size > 0 || nowMs < this.#allWaitUntilMs || nowMs < this.#begunMs + READ_LEASE_GRACE_MS
    );
  }

  /**
   * Starts the wait for the reply to a write. Must be called after the pushes for that write have been written.
   *
   * @param keys The keys of the write. If undefined, the reply waits for all pushes so far.
   * @param isBrief If true, the reply waits for read leases from before `begin` only as long as those of the default length last.
   * @returns A number to pass to `isSettled`, or 0 if the reply need not wait.
   */
  waitFor(keys: Iterable<string> | undefined, nowMs: number, isBrief = false): number {
    if (!this.mustWait(nowMs)) return 0;
    const wait = new PushGroup(ALL, true);
    if (keys === undefined) for (const group of this.#groups.values()) wait.waitFor(group);
    else {
      wait.waitFor(this.#groups.get(ALL));
      for (const key of keys) wait.waitFor(this.#groups.get(key));
    }
    // No client confirms these read leases, so the wait ends only when they have expired.
    const formerUntilMs = this.#begunMs + (isBrief ? DEFAULT_GRACE_MS : READ_LEASE_GRACE_MS);
    const untilMs = Math.max(this.#allWaitUntilMs, formerUntilMs);
    if (nowMs < untilMs) wait.add(untilMs);
    if (wait.left === 0) return 0;
    this.#waits.set(++this.#lastWait, wait);
    return this.#lastWait;
  }

  /**
   * Returns whether a wait is over. Call this after `onSettled`, and also every few milliseconds, because a wait ends
   * without any event after at most READ_LEASE_GRACE_MS.
   */
  isSettled(wait: number, nowMs: number): boolean {
    // A wait for a frozen client with a short read lease would otherwise last as long as the longest read lease among the
    // other readers, even if those have confirmed.
    if (this.#byLength.size > 1) this.forgetLapsed(nowMs);
    const group = this.#waits.get(wait);
    if (group === undefined) return true;
    if (!group.isSettled(nowMs)) return false;
    this.#waits.delete(wait);
    return true;
  }

  /**
   * Calls `visit` for each client that a reply is waiting for, with the numbers of the oldest push that is waited for,
   * and of the newest one that the client has not confirmed.
   */
  visitAwaited(nowMs: number, visit: (connection: number, first: number, last: number) => void): void {
    if (this.#waits.size === 0 || this.#pushes === 0) return;
    for (const [connection, { first, last }] of this.#holders) {
      let push = first;
      while (push !== undefined && (push.untilMs <= nowMs || push.group.waiting.length === 0))
        push = push.next;
      // The pushes for a closed connection have the number 0.
      if (push !== undefined) visit(connection, push.number, Math.max(push.number, last?.number ?? 0));
    }
  }

  /** Forgets read leases that have ended, and waits that nobody asks about any more. Call it a few times a second. */
  forgetLapsed(nowMs: number): void {
    for (const [leaseMs, holders] of this.#byLength) {
      for (const [connection, holder] of holders) {
        if (holder.untilMs > nowMs) break;
        this.#forget(connection, holder);
      }
      if (holders.size === 0) this.#byLength.delete(leaseMs);
    }
    for (const [number, wait] of this.#waits) {
      if (!wait.isSettled(nowMs)) break;
      this.#waits.delete(number);
    }
  }

  /** Returns the time at which a read lease that is granted now has certainly ended on the client's clock. */
  protected endOf(leaseMs: number, nowMs: number): number {
    return nowMs + graceOf(leaseMs);
  }

  /** The client keeps the later of two ends, so a short read lease must not replace a longer one that is still running. */
  protected replaces(untilMs: number, earlierUntilMs: number): boolean {
    return untilMs > earlierUntilMs;
  }

  #grant(connection: number, known: Holder | undefined, leaseMs: number, nowMs: number): void {
    const untilMs = this.endOf(leaseMs, nowMs);
    if (known !== undefined && !this.replaces(untilMs, known.untilMs)) return;
    const holder = known ?? { untilMs, leaseMs, first: undefined, last: undefined };
    this.#byLength.get(holder.leaseMs)?.delete(connection);
    holder.untilMs = untilMs;
    holder.leaseMs = leaseMs;
    this.#holders.set(connection, holder);
    const holders = this.#byLength.get(leaseMs) ?? new Map<number, Holder>();
    this.#byLength.set(leaseMs, holders.set(connection, holder));
  }

  /** Forgets a holder and its pushes. Returns whether that ended the wait of a reply. */
  #forget(connection: number, holder: Holder): boolean {
    this.#holders.delete(connection);
    this.#byLength.get(holder.leaseMs)?.delete(connection);
    return this.#confirm(holder, Number.POSITIVE_INFINITY, NEVER);
  }

  #openGroup(key: Key): PushGroup {
    const newest = this.#groups.get(key);
    if (newest !== undefined && newest.waiting.length === 0) return newest;
    const group = new PushGroup(key, false);
    group.waitFor(newest);
    this.#groups.set(key, group);
    return group;
  }

  /**
   * Forgets the pushes up to this number, and those that have expired. Returns whether that ended the wait of a reply.
   */
  #confirm(holder: Holder, number: number, nowMs: number): boolean {
    let hasSettled = false;
    let push = holder.first;
    for (; push !== undefined && (push.number <= number || push.untilMs <= nowMs); push = push.next) {
      this.#pushes--;
      hasSettled = this.#settleOneOf(push.group) || hasSettled;
    }
    holder.first = push;
    if (push === undefined) holder.last = undefined;
    return hasSettled;
  }

  #settleOneOf(group: PushGroup): boolean {
    if (--group.left > 0) return false;
    // This avoids recursion, because a key that changes often has a long chain of groups.
    const settled = [group];
    let hasSettled = false;
    for (let one = settled.pop(); one !== undefined; one = settled.pop()) {
      if (one.isWait) hasSettled = true;
      else if (this.#groups.get(one.key) === one) this.#groups.delete(one.key);
      for (const next of one.waiting) if (--next.left === 0) settled.push(next);
    }
    return hasSettled;
  }
}

function graceOf(leaseMs: number): number {
  return graceMs({ leaseMs, driftPermille: 50, slackMs: 20 });
}
