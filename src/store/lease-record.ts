/** What load-leases.ts knows of a key: who loads or writes it, who waits, or why the last load failed. */
import { NOT_IN_WHEEL, type WheelItem } from '../base/index.js';

/** One connection, with the grants it holds and the records it waits for. */
export class LeaseClient {
  readonly grants = new Set<Grant>();
  readonly awaited = new Set<LeaseRecord>();
}

/** Ends at `endsMs`, which a timer wheel watches. */
export class Timed implements WheelItem<Timed> {
  wheelSlot = NOT_IN_WHEEL;
  wheelTick = 0;
  wheelPrevious: Timed | undefined = undefined;
  wheelNext: Timed | undefined = undefined;
  endsMs = 0;
}

/** The right to load or write a key. It ends when it is used, given back, void or expired. */
export class Grant extends Timed {
  readonly token: string;
  /** Grows with each grant. */
  readonly sequence: number;
  readonly record: LeaseRecord;
  /** The client that others wait for, or have waited for last. */
  client: LeaseClient;
  /** The sequence number in the token of that client. */
  holder: number;
  /** True once a second client has received a token for this grant. */
  isShared = false;
  /** When the grant was made, on the store's clock. */
  grantedAt = 0;
  /** If this grant has made a fresh entry stale, this is the `freshUntil` that the entry had. */
  freshUntil: number | undefined = undefined;

  constructor(token: string, sequence: number, record: LeaseRecord, client: LeaseClient) {
    super();
    this.token = token;
    this.sequence = sequence;
    this.record = record;
    this.client = client;
    this.holder = sequence;
  }
}

/** The error of a failed load. It no longer applies once one of the load's tags has changed. */
export interface LoadFailure {
  readonly error: string;
  /** The hashes of the tags. */
  readonly tags: readonly number[];
  /** The names of the tags as byte strings, for a loader that catches the error and inherits them. */
  readonly tagNames: readonly string[];
  /** The sequence number in the token of the load. */
  readonly sequence: number;
}

export type LeaseState =
  /** From `sharedFromMs` on, a client that asks receives a token for the same grant instead of waiting. */
  | { readonly kind: 'loading'; readonly grant: Grant; sharedFromMs: number }
  /** The grants of all current writers, also void ones: a new writer overlaps with all of them. */
  | { readonly kind: 'writing'; readonly grants: Set<Grant>; isContended: boolean }
  /** Loads that an expiry has overtaken, the oldest one first. No client holds these grants, and none waits for them. */
  | { readonly kind: 'outdated'; grants: Grant[] }
  /** Ends at `endsMs` of the record. */
  | ({ readonly kind: 'failed' } & LoadFailure);

export class LeaseRecord extends Timed {
  /** The database as one char, with a further bit for outdated loads, then the key as a byte string. */
  readonly id: string;
  /** In the filter of lease-table.ts. */
  readonly bucket: number;
  /** The sequence number of the record's first grant. */
  readonly firstSequence: number;
  /** Undefined before the first grant and after the end. */
  state: LeaseState | undefined = undefined;
  readonly waiters = new Set<LeaseClient>();

  constructor(id: string, bucket: number, firstSequence: number) {
    super();
    this.id = id;
    this.bucket = bucket;
    this.firstSequence = firstSequence;
  }
}
