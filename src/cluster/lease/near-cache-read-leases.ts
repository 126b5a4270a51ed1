/**
 * The node's side of read leases: which clients may still serve a value that has changed here, and which replies wait
 * for them. docs/internals.md describes the protocol.
 *
 *   push of k ──> remembered ──> forgotten when the client has confirmed it, or when its lease has ended: G after the
 *                                last heartbeat that was answered before the push
 *
 *   reply to a write of k ──> waits for the pushes of k, and of all keys, that are remembered at this moment
 *
 * G is READ_LEASE_GRACE_MS. Times are those of the monotonic clock: if it stands still, replies only wait longer.
 *
 * All calls are O(1), amortized, but `waitFor` takes a step per key. Up to MAX_PUSHES are remembered. If there are more,
 * all replies wait until the leases of the clients concerned are over.
 */
import { READ_LEASE_MS } from '../../base/index.js';
import { graceMs } from '../../topology/index.js';

/** When this time has passed on the node since it answered a heartbeat, the lease is over for the client, too. */
export const READ_LEASE_GRACE_MS = graceMs({ leaseMs: READ_LEASE_MS, driftPermille: 50, slackMs: 20 });

/** They take about 15 MB. */
export const MAX_PUSHES = 100_000;

const NEVER = Number.NEGATIVE_INFINITY;
/** Stands for all keys. */
const ALL = undefined;

type Key = string | typeof ALL;

/** A connection that has a lease, or had one that may not be over yet. */
interface Holder {
  answeredMs: number;
  /** Its unconfirmed pushes, oldest first. */
  first: Push | undefined;
  last: Push | undefined;
}

interface Push {
  /** Pushes of a connection are numbered from 1. */
  readonly number: number;
  readonly untilMs: number;
  readonly group: PushGroup;
  next: Push | undefined;
}

/** Pushes of one key, or all that a reply waits for. */
class PushGroup {
  readonly key: Key;
  readonly isWait: boolean;
  /** Unconfirmed pushes, and unsettled groups that came before. */
  left = 0;
  /** When the last of them is over. */
  untilMs = NEVER;
  /** Groups that wait for this one. Once there are any, later pushes go into another group. */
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
  /** Called when a reply has nothing more to wait for, except when a wait ends by time. */
  onSettled: () => void = () => {};
  /** By connection; the one that was answered longest ago is first. */
  readonly #holders = new Map<number, Holder>();
  /** The newest group of each key with unconfirmed pushes. */
  readonly #groups = new Map<Key, PushGroup>();
  /** Oldest first. */
  readonly #waits = new Map<number, PushGroup>();
  #lastWait = 0;
  #pushes = 0;
  /** Until then clients may have leases from the former primary or process. */
  #formerLeasesUntilMs = NEVER;
  /** Until then every reply waits. */
  #allWaitUntilMs = NEVER;
  /** Until then clients whose connections are closed may have a lease. */
  #closedUntilMs = NEVER;

  /**
   * Clients of the former process may have leases, so at first all replies wait. `startMs`: when that process had
   * certainly ended, such as the start of this one.
   */
  constructor(startMs: number) {
    this.begin(startMs);
  }

  /** This node becomes primary, or gets a new epoch. Clients and replicas may have leases from the last primary. */
  begin(nowMs: number): void {
    this.#formerLeasesUntilMs = Math.max(this.#formerLeasesUntilMs, nowMs + READ_LEASE_GRACE_MS);
  }

  /**
   * A client says in a heartbeat (LEASE.PUSHES) how many pushes it has read. `isGranted`: the answer is a number, which
   * extends its lease. Only a lone node, or a primary under its write lease, may grant that.
   */
  heartbeat(connection: number, pushes: number, isGranted: boolean, nowMs: number): void {
    this.forgetLapsed(nowMs);
    const holder = this.#holders.get(connection) ?? { answeredMs: NEVER, first: undefined, last: undefined };
    const hasSettled = this.#confirm(holder, pushes, nowMs);
    if (isGranted) {
      holder.answeredMs = nowMs;
      this.#holders.delete(connection);
      this.#holders.set(connection, holder);
    }
    if (hasSettled) this.onSettled();
  }

  /**
   * A push has told a client that a key has changed (undefined: all keys). `number`: how many pushes its connection was
   * sent, including this one.
   */
  pushed(connection: number, key: string | undefined, number: number, nowMs: number): void {
    const holder = this.#holders.get(connection);
    const untilMs = this.untilMs(holder);
    if (holder === undefined || untilMs <= nowMs) return;
    if (this.#pushes >= MAX_PUSHES) {
      this.#allWaitUntilMs = Math.max(this.#allWaitUntilMs, untilMs);
      return;
    }
    const group = this.#openGroup(key);
    group.add(untilMs);
    const push: Push = { number, untilMs, group, next: undefined };
    if (holder.last === undefined) holder.first = push;
    else holder.last.next = push;
    holder.last = push;
    this.#pushes++;
  }

  /** All keys were removed. To be called in addition to `pushed` for each open connection. */
  flushed(): void {
    this.#allWaitUntilMs = Math.max(this.#allWaitUntilMs, this.#closedUntilMs);
  }

  /** The client may serve what it read over this connection until its lease ends. */
  closed(connection: number): void {
    this.#closedUntilMs = Math.max(this.#closedUntilMs, this.untilMs(this.#holders.get(connection)));
  }

  /** The client serves nothing any more that it read over this connection. */
  released(connection: number): void {
    const holder = this.#holders.get(connection);
    this.#holders.delete(connection);
    if (holder !== undefined && this.#confirm(holder, Number.POSITIVE_INFINITY, NEVER)) this.onSettled();
  }

  get hasHolders(): boolean {
    return this.#holders.size > 0;
  }

  /** Whether the client of this connection, which may be closed, may have a lease. */
  isHolder(connection: number): boolean {
    return this.#holders.has(connection);
  }

  /** False: no reply has to wait. */
  mustWait(nowMs: number): boolean {
    return this.#groups.size > 0 || nowMs < this.#allWaitUntilMs || nowMs < this.#formerLeasesUntilMs;
  }

  /**
   * What the reply to a write of these keys waits for, as a number for `isSettled`; 0 if it need not wait. Without `keys`
   * it waits for all pushes so far. To be called when the pushes of the write have been written. `knownOnly`: it does not
   * wait for leases from before `begin`.
   */
  waitFor(keys: Iterable<string> | undefined, nowMs: number, knownOnly = false): number {
    if (!this.mustWait(nowMs)) return 0;
    const wait = new PushGroup(ALL, true);
    if (keys === undefined) for (const group of this.#groups.values()) wait.waitFor(group);
    else {
      wait.waitFor(this.#groups.get(ALL));
      for (const key of keys) wait.waitFor(this.#groups.get(key));
    }
    // No client confirms these, so the wait ends by time.
    const untilMs = knownOnly
      ? this.#allWaitUntilMs
      : Math.max(this.#allWaitUntilMs, this.#formerLeasesUntilMs);
    if (nowMs < untilMs) wait.add(untilMs);
    if (wait.left === 0) return 0;
    this.#waits.set(++this.#lastWait, wait);
    return this.#lastWait;
  }

  /** To be asked after `onSettled`, and every few ms, since a wait also ends by time: READ_LEASE_GRACE_MS at most. */
  isSettled(wait: number, nowMs: number): boolean {
    const group = this.#waits.get(wait);
    if (group === undefined) return true;
    if (!group.isSettled(nowMs)) return false;
    this.#waits.delete(wait);
    return true;
  }

  /** Forgets leases that are over, and waits that are no longer asked about. To be called a few times a second. */
  forgetLapsed(nowMs: number): void {
    for (const [connection, holder] of this.#holders) {
      if (this.untilMs(holder) > nowMs) break;
      this.#holders.delete(connection);
      this.#confirm(holder, Number.POSITIVE_INFINITY, nowMs);
    }
    for (const [number, wait] of this.#waits) {
      if (!wait.isSettled(nowMs)) break;
      this.#waits.delete(number);
    }
  }

  /** When the lease of this client is over. */
  protected untilMs(holder: Holder | undefined): number {
    return holder === undefined ? NEVER : holder.answeredMs + READ_LEASE_GRACE_MS;
  }

  #openGroup(key: Key): PushGroup {
    const newest = this.#groups.get(key);
    if (newest !== undefined && newest.waiting.length === 0) return newest;
    const group = new PushGroup(key, false);
    group.waitFor(newest);
    this.#groups.set(key, group);
    return group;
  }

  /** Forgets pushes up to this number, and those that are over. Returns whether a reply has nothing more to wait for. */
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
    // No recursion: a key that changes often has a long chain of groups.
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
