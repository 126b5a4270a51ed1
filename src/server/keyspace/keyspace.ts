/**
 * Learns of every change of a key, and tells the parts that depend on it.
 *
 *   a command wrote or deleted a key     changed(), stored()     load leases, WATCH, tracking clients, replicas
 *   FLUSHDB, FLUSHALL, SWAPDB            flushing(), swapping()  the same
 *   the store expired or evicted a key   onRemove                the same, but load leases stay valid
 *   a tag was created or extended        onTagKept               replicas
 *   a command deleted a missing key      deletedMissing()        load leases, the miss curve
 *
 * Costs one test while no part listens. `changed` is called after the change; `flushing` and `swapping` before it,
 * because WATCH needs to know which keys exist.
 */

import { assert, Block } from '../../base/index.js';
import type { MemberChanges } from '../../collections/index.js';
import type { Request } from '../../resp/index.js';
import { COLLECTION, type LoadLeases, MAX_KEY_BYTES, type Ref, type Store, TAG } from '../../store/index.js';
import type { Session } from '../connection/session.js';
import { KeyEvents } from './keyspace-notifications.js';
import type { Tracking } from './tracking.js';
import type { Watches } from './watches.js';

const ONE_DATABASE = 'a node in a cluster has database 0 alone';

export interface ValuePart {
  readonly at: number;
  readonly length: number;
}

/** Bytes of a string, members of a collection, or only the times of expiry and staleness. */
export type ChangedPart = ValuePart | MemberChanges | 'lifetimes';

/** For replication, of database 0: a cluster has no others. */
export interface Capture {
  /** `known`: the entry, if the caller has it. `part`: all that changed of it. */
  changed(block: Block, at: number, length: number, known?: Ref, part?: ChangedPart): void;
  /** `changed` for a string without attributes. Copying the request is faster than the entry that was just written. */
  stored(request: Request, keyAt: number, valueAt: number, expiry: number): void;
  /** Expired or evicted. */
  removed(block: Block, at: number, length: number): void;
  /** Also called before it happens. */
  flushed(): void;
}

export class Keyspace {
  readonly events = new KeyEvents();
  #listeners = 0;
  readonly #store: Store;
  readonly #watches: Watches;
  readonly #tracking: Tracking;
  readonly #leases: LoadLeases;
  onEvicted: (() => void) | undefined;
  /** Is called while the collection can still be read. */
  onCollectionEvicted: ((ref: Ref) => void) | undefined;
  /** Whether an entry is in a slot of another shard. That shard reports its expiry or eviction. */
  isForeign: (ref: Ref) => boolean = () => false;
  onFlushing: ((db: number) => void) | undefined;
  #capture: Capture | undefined;
  readonly #scratch = new Block(new Uint8Array(MAX_KEY_BYTES));

  constructor(store: Store, watches: Watches, tracking: Tracking, leases: LoadLeases) {
    this.#store = store;
    this.#watches = watches;
    this.#tracking = tracking;
    this.#leases = leases;
    const listen = (change: 1 | -1): void => {
      this.#listeners += change;
    };
    watches.onListening = listen;
    tracking.onListening = listen;
    leases.records.onListening = listen;
    // Clients are not told, because they would take it for an invalidation of the tag.
    leases.onTagKept = (name, isNew) =>
      this.#capture?.changed(name, 0, name.bytes.length, undefined, isNew ? undefined : 'lifetimes');
    store.onRemove = (ref, reason) => {
      if (reason === 'evicted') {
        if (store.type(ref) === COLLECTION) this.onCollectionEvicted?.(ref);
        this.onEvicted?.();
      }
      this.#removed(ref, reason);
    };
  }

  set capture(capture: Capture | undefined) {
    if ((capture === undefined) !== (this.#capture === undefined))
      this.#listeners += capture === undefined ? -1 : 1;
    this.#capture = capture;
  }

  /**
   * `known`: the current entry, which is looked up otherwise. `part`: all that changed of it, besides zeros appended to
   * the value.
   */
  changed(
    session: Session | undefined,
    db: number,
    block: Block,
    at: number,
    length: number,
    known?: Ref,
    part?: ChangedPart,
  ): void {
    if (this.#listeners === 0) return;
    if (this.#capture !== undefined) {
      assert(db === 0, ONE_DATABASE);
      this.#capture.changed(block, at, length, known, part);
    }
    this.#written(session, db, block, at, length);
  }

  /** `changed` for a key that was marked as stale, or whose stale value was replaced. Its load leases are left to the caller. */
  changedStale(session: Session, block: Block, at: number, length: number, part?: ChangedPart): void {
    if (this.#listeners === 0) return;
    this.#capture?.changed(block, at, length, undefined, part);
    this.#tell(session, session.db, block, at, length);
  }

  /** `changed` for a write like SET, whose key and value are arguments of the request. */
  stored(session: Session, request: Request, keyAt: number, valueAt: number, expiry: number): void {
    if (this.#listeners === 0) return;
    this.#capture?.stored(request, keyAt, valueAt, expiry);
    this.#written(session, session.db, request.block, request.starts[keyAt], request.lengths[keyAt]);
  }

  /** A value that is being loaded for the key must not be stored. */
  deletedMissing(db: number, block: Block, at: number, length: number): void {
    this.#store.removeMissing(db, block, at, length);
    if (this.#listeners > 0) this.#leases.changed(db, block, at, length);
  }

  flushing(db: number): void {
    this.onFlushing?.(db);
    if (this.#listeners === 0) return;
    this.#leases.flushing(db);
    this.#watches.flushing(this.#store, db);
    this.#tracking.flushed();
    if (db <= 0) this.#capture?.flushed();
  }

  swapping(a: number, b: number): void {
    if (this.#listeners === 0) return;
    assert(this.#capture === undefined, ONE_DATABASE);
    this.#leases.swapping(a, b);
    this.#watches.swapping(this.#store, a, b);
    this.#tracking.flushed();
  }

  #written(session: Session | undefined, db: number, block: Block, at: number, length: number): void {
    if (this.#listeners === 1 && this.#capture !== undefined) return;
    this.#leases.changed(db, block, at, length);
    this.#tell(session, db, block, at, length);
  }

  #removed(ref: Ref, reason: 'evicted' | 'expired'): void {
    if (this.#listeners === 0 && !this.events.isOn) return;
    const store = this.#store;
    const length = store.keyLength(ref);
    store.copyKey(ref, this.#scratch, 0);
    const isExpiredTag = reason === 'expired' && store.type(ref) === TAG;
    if (this.events.isOn && !isExpiredTag && !this.isForeign(ref))
      this.events.notify(reason, store.database(ref), this.#scratch, 0, length);
    if (this.#listeners === 0) return;
    this.#capture?.removed(this.#scratch, 0, length);
    if (isExpiredTag) this.#tracking.tagExpired(this.#scratch, length);
    else this.#tell(undefined, store.database(ref), this.#scratch, 0, length);
  }

  #tell(session: Session | undefined, db: number, block: Block, at: number, length: number): void {
    this.#watches.changed(db, block, at, length);
    this.#tracking.changed(session, block, at, length);
  }
}
