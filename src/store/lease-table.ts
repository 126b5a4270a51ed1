/**
 * The records of load-leases.ts: their memory, and how they end.
 *
 *   records   id -> record -> its grants <-> the clients that hold them
 *                          -> its waiters <-> the clients that wait
 *   wheel     what ends by itself: grants, records of failed loads, and the wait for a grant that will be shared
 *
 * However a record ends, its grants are removed from the wheel and their clients, its bytes are freed, and its waiters
 * are woken. O(1) per grant and waiter.
 */
import { assert, Block, byteString, TimerWheel } from '../base/index.js';
import { Grant, type LeaseClient, LeaseRecord, type Timed } from './lease-record.js';

/** Besides the key: the record, its grant, and their entries in maps and wheel. Estimated, like all sizes here. */
const RECORD_BYTES = 700;
/** A waiter, or one more writer. */
const MEMBER_BYTES = 150;
const CHAR_BYTES = 2;
const MAX_WRITERS = 64;
/** Leases end at most a tick late, if `advance` is called then. */
const WHEEL = { tickMs: 16, slots: 512 };
const BUCKET_BITS = 12;
export type WakeReason = 'filled' | 'failed' | 'freed';

export class LeaseTable {
  /** Called with 1 for the first record, and with -1 after the last one. */
  onListening: (change: 1 | -1) => void = () => {};
  onWake: (client: LeaseClient, db: number, key: string, reason: WakeReason) => void = () => {};
  usedBytes = 0;
  /** Existing records stay if this shrinks. */
  maxBytes: number;
  #tokenPrefix: string;
  readonly #records = new Map<string, LeaseRecord>();
  /** Counts records by a hash of their key. Most writes find 0 here, and need not build an id. */
  readonly #filter = new Uint32Array(2 ** BUCKET_BITS);
  readonly #wheel: TimerWheel<Timed>;
  #sequence = 0;

  constructor(tokenPrefix: string, maxBytes: number, nowMs: number) {
    this.#tokenPrefix = tokenPrefix;
    this.maxBytes = maxBytes;
    this.#wheel = new TimerWheel(WHEEL, nowMs);
  }

  /** The number of the newest grant. */
  get sequence(): number {
    return this.#sequence;
  }

  get count(): number {
    return this.#records.size;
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

  current(id: string, nowMs: number): LeaseRecord | undefined {
    const record = this.#records.get(id);
    const state = record?.state;
    if (record === undefined || state === undefined) return undefined;
    if (state.kind === 'failed') {
      if (record.endsMs <= nowMs) this.end(record, 'freed');
    } else if (state.kind === 'loading') {
      if (state.grant.endsMs <= nowMs) this.drop(state.grant);
    } else {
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
    if (!this.#hasRoom(RECORD_BYTES + id.length)) return undefined;
    this.usedBytes += RECORD_BYTES + id.length;
    const record = new LeaseRecord(id, bucketOf(Block.of(id), 1, id.length - 1));
    this.#filter[record.bucket]++;
    if (this.#records.size === 0) this.onListening(1);
    this.#records.set(id, record);
    const grant = this.#newGrant(record, client, leaseMs, nowMs);
    record.state =
      kind === 'loading'
        ? { kind, grant, sharedFromMs: Number.POSITIVE_INFINITY }
        : { kind, grants: new Set([grant]), isContended: false };
    return grant;
  }

  /** Sets the time from which a load's grant is shared, and wakes its waiters then. Infinity means never. */
  shareFrom({ record }: Grant, fromMs: number): void {
    assert(record.state?.kind === 'loading', 'only the grant of a load is shared');
    record.state.sharedFromMs = fromMs;
    this.#wheel.remove(record);
    if (fromMs !== Number.POSITIVE_INFINITY) this.#wheel.add(record, fromMs);
  }

  /** Moves a grant to another client, so that it no longer ends with the connection of the previous one. */
  handOver(grant: Grant, client: LeaseClient): void {
    grant.client.grants.delete(grant);
    grant.client = client;
    grant.isShared = true;
    client.grants.add(grant);
  }

  /** Adds a writer to others: none of them may fill. Undefined if there is no room. */
  join(record: LeaseRecord, client: LeaseClient, leaseMs: number, nowMs: number): Grant | undefined {
    const { state } = record;
    assert(state?.kind === 'writing', 'writers join writers');
    state.isContended = true;
    if (state.grants.size >= MAX_WRITERS || !this.#hasRoom(MEMBER_BYTES)) return undefined;
    this.usedBytes += MEMBER_BYTES;
    const grant = this.#newGrant(record, client, leaseMs, nowMs);
    state.grants.add(grant);
    return grant;
  }

  /** The client is woken when the record ends, if there is room to note that. */
  waitFor(record: LeaseRecord, client: LeaseClient): void {
    if (record.waiters.has(client) || !this.#hasRoom(MEMBER_BYTES)) return;
    this.usedBytes += MEMBER_BYTES;
    record.waiters.add(client);
    client.awaited.add(record);
  }

  renew(grant: Grant, endsMs: number): void {
    this.#wheel.remove(grant);
    grant.endsMs = endsMs;
    this.#wheel.add(grant, endsMs);
  }

  /** The load has failed: the error is shared until `endsMs`, if there is room. */
  fail(grant: Grant, error: string, endsMs: number): void {
    const { record } = grant;
    const bytes = error.length * CHAR_BYTES;
    if (!this.#hasRoom(bytes)) {
      this.end(record, 'freed');
      return;
    }
    this.usedBytes += bytes;
    this.#forget(grant);
    record.state = { kind: 'failed', error };
    record.endsMs = endsMs;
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
      this.usedBytes -= MEMBER_BYTES;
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
    if (state.kind === 'failed') this.usedBytes -= state.error.length * CHAR_BYTES;
    if (state.kind === 'writing') {
      for (const grant of state.grants) this.#forget(grant);
      this.usedBytes -= (state.grants.size - 1) * MEMBER_BYTES;
    }
    record.state = undefined;
    this.#records.delete(record.id);
    this.#filter[record.bucket]--;
    this.usedBytes -= RECORD_BYTES + record.id.length;
    if (this.#records.size === 0) this.onListening(-1);
    this.#wake(record, reason);
  }

  /** The connection was closed: ends its grants and waits. */
  release(client: LeaseClient): void {
    for (const grant of [...client.grants]) this.drop(grant);
    for (const record of client.awaited) {
      record.waiters.delete(client);
      this.usedBytes -= MEMBER_BYTES;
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

  #hasRoom(bytes: number): boolean {
    return this.usedBytes + bytes <= this.maxBytes;
  }

  #newGrant(record: LeaseRecord, client: LeaseClient, leaseMs: number, nowMs: number): Grant {
    const token = this.#tokenPrefix + (++this.#sequence).toString(36);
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
      this.usedBytes -= MEMBER_BYTES;
      this.onWake(client, db, key, reason);
    }
    record.waiters.clear();
  }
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
  return record.id.charCodeAt(0);
}
