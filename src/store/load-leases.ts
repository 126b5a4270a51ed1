/**
 * Load leases: one of all clients that miss a key loads it, and nobody can store what was invalidated meanwhile.
 *
 *                           +-- renew --+
 *                           v           |
 *   none --ask, granted--> LOADING: one grant --fill(token)--> none, and the entry is set
 *    ^                      |        |
 *    |                      |        +--fail(token, error)--> FAILED: readers get the error, for a moment
 *    |                      |                                   |
 *    +----------------------+-----------------------------------+---- expired, key changed
 *    |   given back, connection closed, expired, key changed
 *    |
 *    +--- the last grant ended --- WRITING: a write-through holds the key <--askToWrite-- any state
 *                                     |   one grant, no change since: its fill is accepted
 *                                     +--> contended, after a change or a second writer: no fill is
 *
 * - A fill is accepted only if no command has changed or deleted the key since the grant, even if a delete found
 *   nothing. Expiry and eviction do not count: otherwise no fill would be accepted under memory pressure.
 * - An expiry voids a grant too, but its load is remembered as outdated until the key is deleted or written. Its fill may
 *   then replace an older stale value, as a stale value. So may a fill whose tags were only expired. Otherwise, a key that
 *   is expired during each load would keep its first value.
 * - A key has at most one valid grant. Tokens are never repeated: they contain the incarnation, the shard and its
 *   epoch.
 * - Writers that overlap void each other: the order of their writes to the database is not known. Void ones stay in the
 *   record until they end, since a third writer may overlap them.
 * - A waiter is woken when the record ends, and has to ask again.
 * - A client that might never fill asks with `shareMs`, and its grant is called a ticket. Others wait only that long for
 *   it, and then share the grant. That is safe, because a grant that is still valid proves that nothing has changed since
 *   their own read either. The first fill wins.
 * - Each client that shares a grant gets the token `FIRST/OWN`. The second part is a sequence number, which shows when
 *   its load began. Others wait for only one of these clients, the holder. A client that asks without `shareMs` always
 *   becomes the holder. When the holder gives up, the next client takes its place. When another client gives up, nothing changes.
 *
 * The memory for records is bounded. A client for which there is no room is told to ask again soon. Lifetimes use the
 * store's `now` (the wall clock), and leases use `nowMs` (the monotonic clock).
 *
 * Source: Nishtala et al., Scaling Memcache at Facebook (NSDI 2013), section 3.2.1; waiters, errors and writers are
 * added.
 */
import { assert, type Block, byteString } from '../base/index.js';
import { Barriers } from './barriers.js';
import { KeyMarks } from './key-marks.js';
import type { Ref } from './layout.js';
import type { Grant, LeaseClient, LeaseRecord, LeaseState } from './lease-record.js';
import { databaseOf, LeaseTable, leaseId } from './lease-table.js';
import type { Loaded, Store } from './store.js';

const ALL_DATABASES = -1;
/**
 * Once a lease has been shared for this many times `shareMs`, clients wait for its next holder again. An unused lease then
 * cannot cause a stampede later, and the readers of a key that is never stored rarely wait.
 */
export const SHARED_PERIODS = 10;
/** A client that finds no room in the table, for a lease or as a waiter, should ask again after this time. */
const RETRY_MS = 50;

export type LeaseStatus =
  | 'hit'
  /** A stale value, to be refreshed. */
  | 'refresh'
  /** A stale value. Another client refreshes it, or no lease was wanted. */
  | 'stale'
  | 'load'
  /** Nothing. Another client loads it. */
  | 'wait'
  /** Nothing fresh: the last load has just failed. */
  | 'failed'
  /** Nothing, and no lease was wanted. */
  | 'miss';

export interface AskOptions {
  readonly leaseMs: number;
  /** Also refresh a fresh value, if no other client does. */
  readonly early: boolean;
  /** Grant no lease, and do not wait. */
  readonly lookOnly: boolean;
  /** Wake the client when it should ask again. */
  readonly waits: boolean;
  /** How long other clients wait for a lease that is granted now, before they share it. By default, they never do. */
  readonly shareMs?: number | undefined;
}

/** Fields that do not belong to the status are 0, '' or undefined. */
export interface LeaseAnswer {
  status: LeaseStatus;
  ref: Ref;
  /** Set for `load` and `refresh`, unless there is no room for another lease. */
  token: string | undefined;
  /** For a hit: ms until it is stale or gone, or -1 for never. For a stale value: ms since it became stale. */
  ms: number;
  /** The ms left of the lease that was granted, or else the ms after which the client should ask again. */
  leaseMs: number;
  error: string;
  /** The names of the error's tags, as byte strings. */
  errorTags: readonly string[] | undefined;
  /** True if the client has been told to wait, and will be woken when it should ask again. */
  willWake: boolean;
  /** True if a lease was needed, but there was no room for it. */
  isFull: boolean;
}

export type LeasedStore = Readonly<
  Pick<
    Store,
    | 'now'
    | 'read'
    | 'freshUntil'
    | 'expiry'
    | 'setLoaded'
    | 'use'
    | 'setFreshUntil'
    | 'find'
    | 'keepTag'
    | 'hashOf'
  >
>;

/** After 'stale', the fill counts as refused, but the key has a new stale value. */
export type FillOutcome = 'accepted' | 'refused' | 'stale' | 'too large';

export class LoadLeases {
  readonly records: LeaseTable;
  readonly barriers = new Barriers();
  readonly marks = new KeyMarks();
  /** Called after the entry of a tag has been created, or its lifetime has been extended. */
  onTagKept: (name: Block, isNew: boolean) => void = () => {};
  readonly #store: LeasedStore;
  readonly #incarnation: string;
  readonly #answer: LeaseAnswer = {
    status: 'miss',
    ref: 0,
    token: undefined,
    ms: 0,
    leaseMs: 0,
    error: '',
    errorTags: undefined,
    willWake: false,
    isFull: false,
  };

  /** `incarnation` must differ for each start of any process. */
  constructor(store: LeasedStore, incarnation: string, maxBytes: number, nowMs: number) {
    this.#store = store;
    this.#incarnation = incarnation;
    this.records = new LeaseTable(`${incarnation}.0.0.`, maxBytes, nowMs);
  }

  /**
   * Called when this node becomes the primary of a shard, or (with zeros) of none. All tokens become void, since
   * another node may have executed deletes, and all waiters are woken to ask the new primary. A primary without the
   * write lease goes on granting, so that one client loads for all; its owner refuses the fills.
   */
  serve(shard: number, epoch: number): void {
    this.records.beginAnew(`${this.#incarnation}.${shard}.${epoch}.`);
    this.barriers.clear();
  }

  /** Reads a key, and grants or reports the lease. The answer is valid until the next call. */
  ask(
    client: LeaseClient,
    db: number,
    key: Block,
    at: number,
    length: number,
    options: AskOptions,
    nowMs: number,
  ): LeaseAnswer {
    const answer = this.read(db, key, at, length);
    if (needsLease(answer, options)) this.askForLease(client, db, key, at, length, options, nowMs);
    return answer;
  }

  /** The first half of `ask`, which suffices unless `needsLease`. */
  read(db: number, key: Block, at: number, length: number, hash?: number, isCounted = true): LeaseAnswer {
    const answer = this.#answer;
    const ref = isCounted
      ? this.#store.read(db, key, at, length, hash)
      : this.#store.use(db, key, at, length, hash);
    answer.ref = ref;
    answer.token = undefined;
    answer.leaseMs = 0;
    answer.error = '';
    answer.errorTags = undefined;
    answer.willWake = answer.isFull = false;
    const freshMs = ref === 0 ? 0 : this.#freshMs(ref);
    answer.ms = freshMs !== 0 || ref === 0 ? freshMs : this.#store.now - this.#store.freshUntil(ref);
    answer.status = ref === 0 ? 'miss' : freshMs === 0 ? 'stale' : 'hit';
    return answer;
  }

  /** The second half of `ask`: completes the answer of `read`. */
  askForLease(
    client: LeaseClient,
    db: number,
    key: Block,
    at: number,
    length: number,
    options: AskOptions,
    nowMs: number,
  ): void {
    const id = leaseId(db, key, at, length);
    const answer = this.#answer;
    const isFresh = answer.status === 'hit';
    const record = this.records.current(id, nowMs);
    if (record?.state?.kind === 'failed' && this.records.haveTagsChanged(record.state))
      this.records.end(record, 'freed');
    const state = record?.state;
    if (record === undefined || state === undefined) {
      this.#open(client, id, options, nowMs);
      return;
    }
    if (isFresh) return;
    if (state.kind === 'failed') {
      answer.status = 'failed';
      answer.error = state.error;
      answer.errorTags = state.tagNames;
      return;
    }
    assert(state.kind !== 'outdated', 'outdated loads have a record of their own');
    if (state.kind === 'loading' && state.sharedFromMs <= nowMs) {
      this.#share(state, client, options, nowMs);
      return;
    }
    answer.status = answer.ref === 0 ? 'wait' : 'stale';
    answer.leaseMs = Math.max(1, endOf(state) - nowMs);
    answer.willWake = options.waits && this.records.waitFor(record, client);
    if (options.waits && !answer.willWake) answer.leaseMs = Math.min(answer.leaseMs, RETRY_MS);
  }

  /**
   * Begins a write-through, after the key was deleted and `changed` called. Returns its token. Undefined: no room for
   * another lease; do not fill.
   */
  askToWrite(
    client: LeaseClient,
    db: number,
    key: Block,
    at: number,
    length: number,
    leaseMs: number,
    nowMs: number,
  ): string | undefined {
    const id = leaseId(db, key, at, length);
    const record = this.records.current(id, nowMs);
    if (record?.state?.kind === 'writing') return this.records.join(record, client, leaseMs, nowMs)?.token;
    if (record !== undefined) this.records.end(record, 'freed');
    return this.records.open(id, 'writing', client, leaseMs, nowMs)?.token;
  }

  /**
   * Begins a forced load, after a fresh entry was marked as stale and `changed` was called. Returns its token, or undefined
   * if there is no room for a lease or a writer is active.
   *
   * @param freshUntil What the entry had before it was marked.
   */
  askToForce(
    client: LeaseClient,
    db: number,
    key: Block,
    at: number,
    length: number,
    { leaseMs, freshUntil }: { readonly leaseMs: number; readonly freshUntil: number },
    nowMs: number,
  ): string | undefined {
    const id = leaseId(db, key, at, length);
    if (this.records.current(id, nowMs) !== undefined) return undefined;
    const grant = this.records.open(id, 'loading', client, leaseMs, nowMs);
    if (grant !== undefined) grant.freshUntil = freshUntil;
    return grant?.token;
  }

  /**
   * Undoes the mark of a forced load if its token is valid, which proves that nobody else has invalidated the key. Returns
   * whether it did. The caller reports the change, which ends the lease.
   */
  restore(db: number, key: Block, at: number, length: number, token: string, nowMs: number): boolean {
    const grant = this.#find(db, key, at, length, token);
    if (grant?.freshUntil === undefined || !isGood(grant, nowMs)) return false;
    const ref = this.#store.find(db, key, at, length);
    return ref !== 0 && this.#store.setFreshUntil(ref, grant.freshUntil) !== 0;
  }

  /** Returns true if the lease of this token has neither ended nor been voided by a change of the key. */
  isValid(db: number, key: Block, at: number, length: number, token: string, nowMs: number): boolean {
    const grant = this.#find(db, key, at, length, token);
    return grant !== undefined && isGood(grant, nowMs);
  }

  /** Stores a loaded value if the token is valid. The caller reports the change. A fill that fails counts as giving up. */
  fill(
    db: number,
    key: Block,
    at: number,
    length: number,
    token: string,
    loaded: Loaded,
    nowMs: number,
  ): FillOutcome {
    const grant = this.#find(db, key, at, length, token);
    if (grant === undefined) return this.#fillOutdated(db, key, at, length, token, loaded, nowMs);
    const sequence = sequenceIn(token, grant);
    const mayFill =
      isGood(grant, nowMs) &&
      !this.records.haveTagsChanged({ tags: this.#hashesOf(db, loaded.tags), sequence });
    const outcome = mayFill
      ? this.put(db, key, at, length, loaded)
      : this.#putStale(db, key, at, length, { grant, sequence }, loaded, nowMs);
    if (outcome === 'accepted') this.records.end(grant.record, 'filled');
    else if (sequence === grant.holder) this.records.giveUp(grant, nowMs);
    return outcome;
  }

  #fillOutdated(
    db: number,
    key: Block,
    at: number,
    length: number,
    token: string,
    loaded: Loaded,
    nowMs: number,
  ): FillOutcome {
    const grant = this.#findOutdated(db, key, at, length, token);
    if (grant === undefined) return 'refused';
    const outcome = this.#putStale(
      db,
      key,
      at,
      length,
      { grant, sequence: sequenceIn(token, grant) },
      loaded,
      nowMs,
    );
    this.#keepOutdated(db, key, at, length, (other) => other !== grant);
    return outcome;
  }

  /**
   * Replaces a stale entry with the result of a load, unless one of its tags has been deleted. The key must have been neither
   * deleted nor written since the grant. The result counts as stale since then, and stays for its grace period.
   */
  #putStale(
    db: number,
    key: Block,
    at: number,
    length: number,
    { grant, sequence }: { readonly grant: Grant; readonly sequence: number },
    loaded: Loaded,
    nowMs: number,
  ): FillOutcome {
    const store = this.#store;
    const ref = store.find(db, key, at, length);
    if (ref === 0 || this.#freshMs(ref) !== 0 || !isGood(grant, nowMs)) return 'refused';
    if (this.records.wereTagsDeleted({ tags: this.#hashesOf(db, loaded.tags), sequence })) return 'refused';
    const freshUntil = Math.min(store.now, Math.max(grant.grantedAt, store.freshUntil(ref)));
    const expiry = loaded.expiry === 0 ? 0 : freshUntil + loaded.expiry - loaded.freshUntil;
    if (loaded.freshUntil === 0 || (expiry !== 0 && expiry <= store.now)) return 'refused';
    if (this.put(db, key, at, length, { ...loaded, freshUntil, expiry }) !== 'accepted') return 'refused';
    // An earlier load must not take the value back in time.
    this.#keepOutdated(db, key, at, length, (other) => other.sequence > grant.sequence);
    return 'stale';
  }

  /** Stores a value without a lease. The caller reports the change, which voids tokens. */
  put(db: number, key: Block, at: number, length: number, loaded: Loaded): FillOutcome {
    if (loaded.tags !== undefined && !this.keepTags(db, loaded.tags, loaded.expiry)) return 'too large';
    const ref = this.#store.setLoaded(db, key, at, length, loaded);
    return ref === 0 ? 'too large' : 'accepted';
  }

  /** Makes sure that the tags outlive a value with this expiry. Returns false if one of them cannot be stored. */
  keepTags(db: number, tags: readonly Block[], expiry: number): boolean {
    for (const tag of tags) {
      const outcome = this.#store.keepTag(db, tag, expiry);
      if (outcome === 'refused') return false;
      if (outcome !== 'unchanged') this.onTagKept(tag, outcome === 'created');
    }
    return true;
  }

  /**
   * Ends a lease without a value. Clients that ask within `errorMs` get the error; without one, the next client loads.
   * Returns false if the token was not valid, or if one of the load's `tags` has changed since it was granted.
   */
  fail(
    db: number,
    key: Block,
    at: number,
    length: number,
    token: string,
    error: string,
    errorMs: number,
    nowMs: number,
    tags: readonly Block[] = [],
  ): boolean {
    const grant = this.#find(db, key, at, length, token);
    if (grant === undefined) {
      this.#keepOutdated(db, key, at, length, (outdated) => outdated.token !== token);
      return false;
    }
    const tagNames = tags.map((tag) => byteString(tag, 0, tag.bytes.length));
    const failure = { error, tags: this.#hashesOf(db, tags), tagNames, sequence: sequenceIn(token, grant) };
    const good = isGood(grant, nowMs) && !this.records.haveTagsChanged(failure);
    if (failure.sequence !== grant.holder) return good;
    const reportsError = good && error !== '' && errorMs > 0 && grant.record.state?.kind === 'loading';
    if (reportsError) this.records.fail(grant, failure, nowMs + errorMs);
    else this.records.giveUp(grant, nowMs);
    return good;
  }

  /** Ends the lease of a load, whoever holds it, and returns whether there was one. */
  revoke(db: number, key: Block, at: number, length: number, nowMs: number): boolean {
    const record = this.records.current(leaseId(db, key, at, length), nowMs);
    if (record?.state?.kind !== 'loading') return false;
    this.records.end(record, 'freed');
    return true;
  }

  /** The lease lasts `leaseMs` from now. Returns whether the token is still valid. */
  renew(
    db: number,
    key: Block,
    at: number,
    length: number,
    token: string,
    leaseMs: number,
    nowMs: number,
  ): boolean {
    const grant = this.#find(db, key, at, length, token);
    if (grant === undefined) this.#renewOutdated(db, key, at, length, token, nowMs + leaseMs);
    if (grant === undefined || grant.endsMs <= nowMs) return false;
    this.records.renew(grant, Math.max(nowMs + leaseMs, grant.isShared ? grant.endsMs : 0));
    if (sequenceIn(token, grant) === grant.holder) {
      this.records.setIsTicket(grant, false);
      if (grant.isShared) this.records.shareFrom(grant, nowMs + leaseMs);
    }
    return isGood(grant, nowMs);
  }

  /** A command wrote or deleted the key, even if it did not exist. */
  changed(db: number, key: Block, at: number, length: number): void {
    const record = this.records.find(db, key, at, length);
    if (record !== undefined) this.#void(record);
    const outdated = this.records.findOutdated(db, key, at, length);
    if (outdated !== undefined) this.#void(outdated);
  }

  /** Takes the place of `changed` if a command has only marked the key's entry as stale. */
  expired(db: number, key: Block, at: number, length: number, nowMs: number): void {
    const record = this.records.find(db, key, at, length);
    if (record?.state?.kind === 'loading') this.records.outdate(record.state.grant, nowMs);
    else if (record !== undefined) this.#void(record);
  }

  /** A tag was deleted or expired, even if no entry had it: loads under way must not be stored with it. */
  tagChanged(db: number, name: Block, at: number, length: number, isExpiry = false): void {
    this.records.tagChanged(this.#store.hashOf(db, name, at, length), isExpiry);
  }

  /** Like `changed`, for all keys with a prefix. Returns how many records became void. */
  changedPrefix(db: number, prefix: Block, at: number, length: number): number {
    const keyPrefix = byteString(prefix, at, length);
    let count = 0;
    for (const record of this.records.all()) {
      if (databaseOf(record) !== db || !record.id.startsWith(keyPrefix, 1)) continue;
      if (record.state?.kind !== 'outdated') count++;
      this.#void(record);
    }
    return count;
  }

  flushing(db: number): void {
    for (const record of this.records.all()) {
      if (db === ALL_DATABASES || databaseOf(record) === db) this.#void(record);
    }
  }

  swapping(a: number, b: number): void {
    for (const record of this.records.all()) {
      const db = databaseOf(record);
      if (db === a || db === b) this.#void(record);
    }
  }

  /** Ms until an entry is stale or gone; -1: never, 0: it is stale. */
  #freshMs(ref: Ref): number {
    const store = this.#store;
    const freshUntil = store.freshUntil(ref);
    const expiry = store.expiry(ref);
    if (freshUntil !== 0 && freshUntil <= store.now) return 0;
    if (freshUntil === 0 && expiry === 0) return -1;
    const ends = freshUntil === 0 || (expiry !== 0 && expiry < freshUntil) ? expiry : freshUntil;
    return Math.max(1, ends - store.now);
  }

  #open(client: LeaseClient, id: string, { leaseMs, shareMs }: AskOptions, nowMs: number): void {
    const answer = this.#answer;
    const isFresh = answer.status === 'hit';
    const grant = this.records.open(id, 'loading', client, leaseMs, nowMs);
    // An early refresh saves others from waiting, but not if it cannot be stored.
    if (grant === undefined && isFresh) return;
    if (grant !== undefined) grant.grantedAt = this.#store.now;
    answer.isFull = grant === undefined;
    answer.status = answer.ref === 0 ? 'load' : 'refresh';
    answer.token = grant?.token;
    answer.leaseMs = answer.isFull ? RETRY_MS : leaseMs;
    if (isFresh) answer.ms = 0;
    if (grant === undefined || shareMs === undefined) return;
    this.records.shareFrom(grant, nowMs + shareMs);
    this.records.setIsTicket(grant, true);
  }

  #share(
    { grant, sharedFromMs }: Extract<LeaseState, { kind: 'loading' }>,
    client: LeaseClient,
    { leaseMs, shareMs }: AskOptions,
    nowMs: number,
  ): void {
    const answer = this.#answer;
    const sequence = this.records.nextSequence();
    grant.isShared = true;
    this.records.renew(grant, Math.max(grant.endsMs, nowMs + leaseMs));
    this.records.setIsTicket(grant, shareMs !== undefined);
    if (shareMs === undefined || nowMs - sharedFromMs >= SHARED_PERIODS * shareMs) {
      this.records.handOver(grant, client, sequence);
      this.records.shareFrom(grant, nowMs + (shareMs ?? leaseMs));
    }
    answer.status = answer.ref === 0 ? 'load' : 'refresh';
    answer.token = `${grant.token}/${sequence.toString(36)}`;
    answer.leaseMs = leaseMs;
  }

  #find(db: number, key: Block, at: number, length: number, token: string): Grant | undefined {
    const state = this.records.find(db, key, at, length)?.state;
    if (state?.kind === 'loading') return state.grant.token === token.split('/')[0] ? state.grant : undefined;
    if (state?.kind !== 'writing') return undefined;
    for (const grant of state.grants) if (grant.token === token) return grant;
    return undefined;
  }

  #findOutdated(db: number, key: Block, at: number, length: number, token: string): Grant | undefined {
    const state = this.records.findOutdated(db, key, at, length)?.state;
    if (state?.kind !== 'outdated') return undefined;
    return state.grants.find((grant) => grant.token === token.split('/')[0]);
  }

  #keepOutdated(db: number, key: Block, at: number, length: number, isKept: (grant: Grant) => boolean): void {
    const record = this.records.findOutdated(db, key, at, length);
    if (record?.state?.kind === 'outdated')
      this.records.keepOutdated(record, record.state.grants.filter(isKept));
  }

  #renewOutdated(db: number, key: Block, at: number, length: number, token: string, endsMs: number): void {
    const grant = this.#findOutdated(db, key, at, length, token);
    if (grant === undefined) return;
    grant.endsMs = endsMs;
    this.#keepOutdated(db, key, at, length, () => true);
  }

  /** The hashes change when a database is flushed or swapped, but that also voids its leases. */
  #hashesOf(db: number, tags: readonly Block[] = []): number[] {
    return tags.map((tag) => this.#store.hashOf(db, tag, 0, tag.bytes.length));
  }

  #void(record: LeaseRecord): void {
    if (record.state?.kind === 'writing') record.state.isContended = true;
    else this.records.end(record, 'freed');
  }
}

/** Whether `askForLease` must follow `read`. */
export function needsLease({ status }: LeaseAnswer, { lookOnly, early }: AskOptions): boolean {
  return !lookOnly && (status !== 'hit' || early);
}

/** Returns the sequence number of the client that received this token for the grant. */
function sequenceIn(token: string, grant: Grant): number {
  return Number.parseInt(token.slice(grant.token.length + 1), 36) || grant.sequence;
}

function isGood(grant: Grant, nowMs: number): boolean {
  const { state } = grant.record;
  return grant.endsMs > nowMs && !(state?.kind === 'writing' && state.isContended);
}

/** When the last grant ends or is shared, in monotonic ms. */
function endOf(state: Exclude<LeaseState, { kind: 'failed' | 'outdated' }>): number {
  if (state.kind === 'loading') return Math.min(state.grant.endsMs, state.sharedFromMs);
  let endsMs = 0;
  for (const grant of state.grants) endsMs = Math.max(endsMs, grant.endsMs);
  return endsMs;
}
