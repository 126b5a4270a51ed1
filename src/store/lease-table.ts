/**
 * The records of load-leases.ts: their memory, and how they end.
 *
 *   records   id -> record -> its grants <-> the clients that hold them
 *                          -> its waiters <-> the clients that wait
 *   wheel     what ends by itself: grants, records of failed loads, and the wait for a grant that will be shared
 *
 * A key can have a second record, which lists its outdated loads. It has an id of its own, so asking for a lease never finds it.
 *
 * However a record ends, its grants are removed from the wheel and their clients, its bytes are freed, and its waiters
 * are woken. O(1) per grant and waiter.
 *
 * Tickets (grants that nobody renews, and that may never be used), outdated loads and shared errors give way when the table is full, the
 * oldest one first. The changes of tags are kept only while there are records, in memory of their own.
 */
import { assert, Block, byteString, TimerWheel } from '../base/index.js';
import { Grant, type LeaseClient, LeaseRecord, type LoadFailure, type Timed } from './lease-record.js';
import { TagChanges } from './tag-change-times.js';

/** Besides the key: the record, its grant, and their entries in maps and wheel. Estimated, like all sizes here. */
const RECORD_BYTES = 700;
/** A waiter, or one more writer. */
const MEMBER_BYTES = 150;
/** One tag of a failed load takes this much for its hash and its string, in addition to the bytes of its name. */
const TAG_BYTES = 40;
const CHAR_BYTES = 2;
const MAX_WRITERS = 64;
/** Further outdated loads of a key are forgotten. The oldest ones stay, because they will finish first. */
const MAX_OUTDATED = 4;
/** An outdated grant also keeps its ended record in memory. */
const OUTDATED_BYTES = MAX_OUTDATED * RECORD_BYTES;
/** It is added to the database in the id of a record of outdated loads. */
const OUTDATED = 0x8000;
/** It is mixed into the hash of a tag that was only expired, so that one table tells expiries from deletes. */
const EXPIRY_SALT = 0x5bd1e995;
/** Records give way in groups, because finding the oldest entry of a Set means skipping the entries deleted before it. */
const ENDED_AT_ONCE = 32;
/** Leases end at most a tick late, if `advance` is called then. */
const WHEEL = { tickMs: 16, slots: 512 };
const BUCKET_BITS = 12;
/** The changes of tags may use this share of `maxBytes`, in addition to the records. */
export const TAG_CHANGES_SHARE = 1 / 2;

export type WakeReason = 'filled' | 'failed' | 'freed';

export class LeaseTable {
  /** Called with 1 for the first record, and with -1 after the last one. */
  onListening: (change: 1 | -1) => void = () => {};
  onWake: (client: LeaseClient, db: number, key: string, reason: WakeReason) => void = () => {};
  #maxBytes: number;
  #recordBytes = 0;
  #tagChanges: TagChanges | undefined;
  #tokenPrefix: string;
  readonly #records = new Map<string, LeaseRecord>();
  /** Counts records by a hash of their key. Most writes find 0 here, and need not build an id. */
  readonly #filter = new Uint32Array(2 ** BUCKET_BITS);
  readonly #wheel: TimerWheel<Timed>;
  /** The records that give way, in the order in which they were last asked for. */
  readonly #expendable = new Set<LeaseRecord>();
  #sequence = 0;
  #outdatedCount = 0;

  constructor(tokenPrefix: string, maxBytes: number, nowMs: number) {
    this.#tokenPrefix = tokenPrefix;
    this.#maxBytes = maxBytes;
    this.#wheel = new TimerWheel(WHEEL, nowMs);
  }

  /** The limit for the records. Existing records stay if it shrinks. */
  get maxBytes(): number {
    return this.#maxBytes;
  }

  set maxBytes(bytes: number) {
    this.#maxBytes = bytes;
    this.#tagChanges = this.#tagChanges?.withLimit(bytes * TAG_CHANGES_SHARE, this.#sequence);
  }

  get usedBytes(): number {
    return this.#recordBytes + (this.#tagChanges?.bytes ?? 0);
  }

  nextSequence(): number {
    return ++this.#sequence;
  }

  get count(): number {
    return this.#records.size;
  }

  /** Records that the tag with this hash has been deleted or expired. */
  tagChanged(hash: number, isExpiry = false): void {
    if (this.#records.size === 0) return;
    // A Map lists its entries in the order in which they were added.
    this.#tagChanges ??= new TagChanges(() => this.#records.values().next().value?.firstSequence ?? 1);
    this.#tagChanges.add(
      isExpiry ? hash ^ EXPIRY_SALT : hash,
      this.#sequence,
      this.maxBytes * TAG_CHANGES_SHARE,
    );
  }

  /** Returns true if one of the tags of a load may have changed since it began. The load must still have a record. */
  haveTagsChanged(load: Pick<LoadFailure, 'tags' | 'sequence'>): boolean {
    const { tags, sequence } = load;
    const wasExpired = (hash: number) => this.#tagChanges?.hasChangedSince(hash ^ EXPIRY_SALT, sequence);
    return tags.some(wasExpired) || this.wereTagsDeleted(load);
  }

  /** Like `haveTagsChanged`, but ignores expiries. */
  wereTagsDeleted({ tags, sequence }: Pick<LoadFailure, 'tags' | 'sequence'>): boolean {
    return tags.some((hash) => this.#tagChanges?.hasChangedSince(hash, sequence));
  }

  /** Ends all records. New tokens get this prefix. */
  beginAnew(tokenPrefix: string): void {
    this.#tokenPrefix = tokenPrefix;
    for (const record of this.all()) this.end(record, 'freed');
  }

  all(): LeaseRecord[] {
    return [...this.#records.values()];
  }

  find(db: number, key: Block, at: number, length: number): LeaseRecord | undefined {
    if (this.#records.size === 0 || this.#filter[bucketOf(key, at, length)] === 0) return undefined;
    return this.#records.get(leaseId(db, key, at, length));
  }

  /** Returns the record of a key's outdated loads. */
  findOutdated(db: number, key: Block, at: number, length: number): LeaseRecord | undefined {
    return this.#outdatedCount === 0 ? undefined : this.find(db + OUTDATED, key, at, length);
  }

  /** Ends a load's grant, and remembers it as outdated if there is room. */
  outdate(grant: Grant, nowMs: number): void {
    const { record } = grant;
    const id = String.fromCharCode(databaseOf(record) + OUTDATED) + record.id.slice(1);
    // The new record is added first, because the changes of tags are dropped when the table is empty.
    const outdated = this.#records.get(id) ?? this.#addOutdated(id, record);
    if (outdated?.state?.kind === 'outdated') {
      const running = outdated.state.grants.filter(({ endsMs }) => endsMs > nowMs);
      this.keepOutdated(outdated, [...running, grant].slice(0, MAX_OUTDATED));
    }
    this.end(record, 'freed');
  }

  /** Sets the grants of a record of outdated loads. The record ends with the last of them. */
  keepOutdated(record: LeaseRecord, grants: Grant[]): void {
    assert(record.state?.kind === 'outdated', 'only a record of outdated loads lists them');
    record.state.grants = grants;
    this.#wheel.remove(record);
    if (grants.length === 0) this.end(record, 'freed');
    else this.#wheel.add(record, Math.max(...grants.map(({ endsMs }) => endsMs)));
  }

  /** It makes no room, because running loads matter more. */
  #addOutdated(id: string, { firstSequence }: LeaseRecord): LeaseRecord | undefined {
    if (this.#recordBytes + RECORD_BYTES + id.length + OUTDATED_BYTES > this.maxBytes) return undefined;
    const record = this.#add(id, firstSequence);
    record.state = { kind: 'outdated', grants: [] };
    this.#recordBytes += OUTDATED_BYTES;
    this.#outdatedCount++;
    this.#expendable.add(record);
    return record;
  }

  #add(id: string, firstSequence: number): LeaseRecord {
    this.#recordBytes += RECORD_BYTES + id.length;
    const record = new LeaseRecord(id, bucketOf(Block.of(id.slice(1)), 0, id.length - 1), firstSequence);
    this.#filter[record.bucket]++;
    if (this.#records.size === 0) this.onListening(1);
    this.#records.set(id, record);
    return record;
  }

  current(id: string, nowMs: number): LeaseRecord | undefined {
    const record = this.#records.get(id);
    const state = record?.state;
    if (record === undefined || state === undefined) return undefined;
    if (state.kind === 'failed') {
      if (record.endsMs <= nowMs) this.end(record, 'freed');
    } else if (state.kind === 'loading') {
      if (state.grant.endsMs <= nowMs) this.drop(state.grant);
    } else if (state.kind === 'writing') {
      for (const grant of [...state.grants]) if (grant.endsMs <= nowMs) this.drop(grant);
    }
    return record.state === undefined ? undefined : record;
  }

  /** Undefined if there is no room. */
  open(
    id: string,
    kind: 'loading' | 'writing',
    client: LeaseClient,
    leaseMs: number,
    nowMs: number,
  ): Grant | undefined {
    if (!this.#makeRoom(RECORD_BYTES + id.length)) return undefined;
    const record = this.#add(id, this.#sequence + 1);
    const grant = this.#newGrant(record, client, leaseMs, nowMs);
    record.state =
      kind === 'loading'
        ? { kind, grant, sharedFromMs: Number.POSITIVE_INFINITY }
        : { kind, grants: new Set([grant]), isContended: false };
    return grant;
  }

  /** Sets the time from which a load's grant is shared, and wakes its waiters then. */
  shareFrom({ record }: Grant, fromMs: number): void {
    assert(record.state?.kind === 'loading', 'only the grant of a load is shared');
    record.state.sharedFromMs = fromMs;
    this.#wheel.remove(record);
    this.#wheel.add(record, fromMs);
  }

  /** Sets whether a grant gives way when the table is full. If it does, it counts as the newest ticket. */
  setIsTicket({ record }: Grant, isTicket: boolean): void {
    this.#expendable.delete(record);
    if (isTicket) this.#expendable.add(record);
  }

  /** Makes another client the one that others wait for. `holder` is the sequence number in its token. */
  handOver(grant: Grant, client: LeaseClient, holder: number): void {
    grant.client.grants.delete(grant);
    grant.client = client;
    grant.holder = holder;
    client.grants.add(grant);
  }

  /**
   * Ends the wait for the holder of a grant. A shared grant stays valid for the other clients that have a token, and the
   * next client that asks becomes its holder.
   */
  giveUp(grant: Grant, nowMs: number): void {
    const { state } = grant.record;
    if (!grant.isShared || state?.kind !== 'loading') {
      this.drop(grant);
      return;
    }
    grant.client.grants.delete(grant);
    this.shareFrom(grant, nowMs);
    state.sharedFromMs = Number.NEGATIVE_INFINITY;
    this.setIsTicket(grant, true);
  }

  /** Adds a writer to others: none of them may fill. Undefined if there is no room. */
  join(record: LeaseRecord, client: LeaseClient, leaseMs: number, nowMs: number): Grant | undefined {
    const { state } = record;
    assert(state?.kind === 'writing', 'writers join writers');
    state.isContended = true;
    if (state.grants.size >= MAX_WRITERS || !this.#makeRoom(MEMBER_BYTES, record)) return undefined;
    this.#recordBytes += MEMBER_BYTES;
    const grant = this.#newGrant(record, client, leaseMs, nowMs);
    state.grants.add(grant);
    return grant;
  }

  /** Arranges for the client to be woken when the record ends. Returns false if there is no room for that. */
  waitFor(record: LeaseRecord, client: LeaseClient): boolean {
    if (record.waiters.has(client)) return true;
    if (!this.#makeRoom(MEMBER_BYTES, record)) return false;
    this.#recordBytes += MEMBER_BYTES;
    record.waiters.add(client);
    client.awaited.add(record);
    return true;
  }

  renew(grant: Grant, endsMs: number): void {
    this.#wheel.remove(grant);
    grant.endsMs = endsMs;
    this.#wheel.add(grant, endsMs);
  }

  /** The load has failed: the error is shared until `endsMs`, if there is room. */
  fail(grant: Grant, failure: LoadFailure, endsMs: number): void {
    const { record } = grant;
    const bytes = bytesOf(failure);
    this.setIsTicket(grant, false);
    if (!this.#makeRoom(bytes, record)) {
      this.end(record, 'freed');
      return;
    }
    this.#recordBytes += bytes;
    this.#forget(grant);
    record.state = { kind: 'failed', ...failure };
    record.endsMs = endsMs;
    this.#expendable.add(record);
    this.#wheel.remove(record);
    this.#wheel.add(record, endsMs);
    this.#wake(record, 'failed');
  }

  /** A grant ends without a fill, and the record with its last grant. */
  drop(grant: Grant): void {
    const { record } = grant;
    if (record.state?.kind === 'writing' && record.state.grants.size > 1) {
      this.#forget(grant);
      record.state.grants.delete(grant);
      this.#recordBytes -= MEMBER_BYTES;
    } else {
      this.end(record, 'freed');
    }
  }

  end(record: LeaseRecord, reason: WakeReason): void {
    const { state } = record;
    // A record may have ended already: waking a client can close it, which ends all its records.
    if (state === undefined) return;
    this.#wheel.remove(record);
    if (state.kind === 'loading') this.#forget(state.grant);
    if (state.kind === 'failed') this.#recordBytes -= bytesOf(state);
    if (state.kind === 'outdated') {
      this.#recordBytes -= OUTDATED_BYTES;
      this.#outdatedCount--;
    }
    if (state.kind === 'writing') {
      for (const grant of state.grants) this.#forget(grant);
      this.#recordBytes -= (state.grants.size - 1) * MEMBER_BYTES;
    }
    record.state = undefined;
    this.#records.delete(record.id);
    this.#expendable.delete(record);
    this.#filter[record.bucket]--;
    this.#recordBytes -= RECORD_BYTES + record.id.length;
    if (this.#records.size === 0) {
      this.#tagChanges = undefined;
      this.onListening(-1);
    }
    this.#wake(record, reason);
  }

  /** Gives up the grants and ends the waits of a client whose connection has closed. */
  release(client: LeaseClient, nowMs: number): void {
    for (const grant of [...client.grants]) this.giveUp(grant, nowMs);
    for (const record of client.awaited) {
      record.waiters.delete(client);
      this.#recordBytes -= MEMBER_BYTES;
    }
    client.awaited.clear();
  }

  advance(nowMs: number): void {
    if (this.#records.size === 0) return;
    this.#wheel.advance(nowMs, (item) => {
      if (item instanceof Grant) this.drop(item);
      else if (item instanceof LeaseRecord) this.#onRecordDue(item);
    });
  }

  /** The record of a load is due when its grant becomes shared, and that of a failed load when its error expires. */
  #onRecordDue(record: LeaseRecord): void {
    if (record.state?.kind === 'loading') this.#wake(record, 'freed');
    else this.end(record, 'freed');
  }

  /** Ends tickets and shared errors until `bytes` fit. Returns false if they do not. The record that needs the bytes is spared. */
  #makeRoom(bytes: number, needed?: LeaseRecord): boolean {
    if (this.#recordBytes + bytes <= this.maxBytes) return true;
    let count = 0;
    for (const oldest of this.#expendable) {
      if (oldest !== needed) this.end(oldest, 'freed');
      if (++count >= ENDED_AT_ONCE && this.#recordBytes + bytes <= this.maxBytes) break;
    }
    // Waking a client can close it, which ends its records.
    return this.#recordBytes + bytes <= this.maxBytes && (needed === undefined || needed.state !== undefined);
  }

  #newGrant(record: LeaseRecord, client: LeaseClient, leaseMs: number, nowMs: number): Grant {
    const token = this.#tokenPrefix + this.nextSequence().toString(36);
    const grant = new Grant(token, this.#sequence, record, client);
    grant.endsMs = nowMs + leaseMs;
    this.#wheel.add(grant, grant.endsMs);
    client.grants.add(grant);
    return grant;
  }

  #forget(grant: Grant): void {
    this.#wheel.remove(grant);
    grant.client.grants.delete(grant);
  }

  #wake(record: LeaseRecord, reason: WakeReason): void {
    if (record.waiters.size === 0) return;
    const db = databaseOf(record);
    const key = record.id.slice(1);
    for (const client of record.waiters) {
      client.awaited.delete(record);
      this.#recordBytes -= MEMBER_BYTES;
      this.onWake(client, db, key, reason);
    }
    record.waiters.clear();
  }
}

function bytesOf({ error, tagNames }: LoadFailure): number {
  return tagNames.reduce((bytes, name) => bytes + TAG_BYTES + name.length, error.length * CHAR_BYTES);
}

export function leaseId(db: number, key: Block, at: number, length: number): string {
  return String.fromCharCode(db) + byteString(key, at, length);
}

/** Needs no secret: a collision costs only the time to build an id. */
function bucketOf({ bytes }: Block, at: number, length: number): number {
  let hash = 0;
  for (let i = at; i < at + length; i++) hash = Math.imul(hash ^ bytes[i], 0x9e3779b1);
  return hash >>> (32 - BUCKET_BITS);
}

export function databaseOf(record: LeaseRecord): number {
  return record.id.charCodeAt(0) % OUTDATED;
}
