/**
 * CLIENT TRACKING: tells clients that cache values when these change.
 *
 *   default  a tracking client reads a key    its id is added to the key in the table
 *            the key changes or is removed     each of these clients gets a message, and the key leaves the table
 *   BCAST    keys change                       one message per prefix and client at the end of the event
 *
 * A message is a RESP3 push `invalidate [keys]`, or goes to the channel `__redis__:invalidate` for RESP2 subscribers
 * with REDIRECT. Without keys it means that everything has changed.
 *
 * - A client that has read an entry with tags is sent the name of a tag when that is deleted or expired.
 * - A client may be told of keys that it no longer caches, but never misses a change of one that it does.
 * - Clients that confirm their messages by LEASE.PUSHES have a read lease: replies to deletes wait for them, also some
 *   time after their connection has closed. cluster/lease/near-cache-read-leases.ts knows for how long.
 * - After CLIENT CACHING NOLEASE, a key is tracked outside the read lease. No reply waits for its message, which says so.
 *   So do all messages to a client that asks for read leases on demand, while it holds none.
 * - The session that executes a command gets its own invalidations after the reply; others get theirs at once.
 * - NOLOOP hides only keys that the client changed itself, not what its command expired or evicted from the table. With
 *   a read lease it hides a key only if the client remains its reader, as after LEASE.FILL. Otherwise others' deletes
 *   would not wait for this client, although an older value may still be on its way to it.
 * - Each message is counted before anything can prevent its delivery. So a client finds lost ones by LEASE.PUSHES.
 * - Databases are ignored, as in Redis. Unlike in Redis, SWAPDB invalidates everything.
 */
import { type Block, byteString, type Random } from '../../base/index.js';
import { Confirmations, type ReadLeases } from '../../cluster/index.js';
import { CommandKeys, type ReplyWriter, type Request } from '../../resp/index.js';
import { MAX_KEY_BYTES, type Store } from '../../store/index.js';
import { type CommandTraits, Trait } from '../command-facts/command-traits.js';
import type { Clock } from '../config/options.js';
import type { Limits } from '../connection/limits.js';
import type { Outbox } from '../connection/outbox.js';
import {
  Mode,
  NodeMode,
  type Session,
  type TrackingOptions,
  type TrackingState,
} from '../connection/session.js';
import type { SessionTable } from '../connection/session-table.js';
import { Broadcasts } from './tracking-broadcasts.js';
import { type Readers, TrackingTable } from './tracking-table.js';

export interface TrackingNode {
  readonly store: Pick<Store, 'hasTags' | 'peek' | 'visitTags'>;
  readonly sessions: SessionTable;
  readonly limits: Limits;
  readonly outbox: Outbox;
  readonly gate: { recheckLease(): void } | undefined;
  readonly current: Session | undefined;
  readonly clock: Clock;
  readonly readLeases: ReadLeases;
  modes: number;
  accountExternalBytes(): void;
}

/** Approximately, without the text. */
const PREFIX_BYTES = 400;
const INVALIDATE_CHANNEL = '__redis__:invalidate';

type Invalidation = readonly string[] | 'everything';

/**
 * The table stores a reader as twice the id of its session, plus 1 if a read lease covers the key. A session that has read a
 * key in both ways is therefore listed twice in a row.
 */
type Reader = number;

export class Tracking {
  /** Called when the first session begins to track, and when the last one ends. */
  onListening: (change: 1 | -1) => void = () => {};
  readonly table: TrackingTable;
  readonly #node: TrackingNode;
  readonly #sessions = new Set<Session>();
  #isListening = false;
  readonly #broadcasts = new Broadcasts();
  readonly #keys = new CommandKeys();
  /** Sent after the reply of the current command. */
  readonly #pending: {
    readonly session: Session;
    readonly what: Invalidation;
    readonly isLeased: boolean;
  }[] = [];
  /** The session whose current command has asked with KEEP to track its key. */
  #keeper: Session | undefined;

  constructor(node: TrackingNode, tableBytes: number, random: Random) {
    this.#node = node;
    const isReader = (reader: Reader): boolean =>
      this.#sessionOf(reader) !== undefined || (isLeased(reader) && node.readLeases.isHolder(idOf(reader)));
    this.table = new TrackingTable(tableBytes, random, isReader);
    // No session changed the key, so even NOLOOP clients are told.
    this.table.onEvicted = (key, readers) => this.#tellReaders(key, readers, undefined);
  }

  get clientCount(): number {
    return this.#sessions.size;
  }

  get prefixCount(): number {
    return this.#broadcasts.prefixCount;
  }

  get usedBytes(): number {
    return this.#isListening ? this.table.usedBytes : 0;
  }

  /** Adds prefixes to those that the session has. */
  enable(session: Session, options: TrackingOptions, prefixes: readonly string[]): void {
    const before = session.tracking;
    const state: TrackingState = {
      ...options,
      prefixes: before?.prefixes ?? new Set(),
      bytes: before?.bytes ?? 0,
      // It applies to the next read, even if tracking is changed in between.
      caching: before?.caching,
      brokenRedirect: false,
      confirmations: before?.confirmations,
    };
    session.tracking = state;
    if (options.broadcast) {
      session.modes |= Mode.BROADCAST;
      for (const prefix of prefixes.length > 0 ? prefixes : ['']) {
        if (state.prefixes.has(prefix)) continue;
        state.prefixes.add(prefix);
        state.bytes += PREFIX_BYTES + prefix.length;
        this.#broadcasts.add(session, prefix);
      }
    } else {
      session.modes |= Mode.TRACKING;
    }
    const target = this.#node.sessions.find(options.redirect);
    if (target !== undefined) target.modes |= Mode.REDIRECTED_TO;
    this.#sessions.add(session);
    if (!this.#isListening) this.onListening(1);
    this.#isListening = true;
    this.#node.limits.account(session);
  }

  /** The session is closed, or has stopped tracking. In the second case its client keeps no values any more. */
  forget(session: Session): void {
    const { tracking } = session;
    if (tracking === undefined) return;
    this.#broadcasts.remove(session, tracking.prefixes);
    session.tracking = undefined;
    this.#node.limits.account(session);
    session.modes &= ~(Mode.TRACKING | Mode.BROADCAST);
    this.#sessions.delete(session);
    const { readLeases } = this.#node;
    if (session.closed) readLeases.closed(session.id);
    else readLeases.released(session.id);
  }

  /**
   * Called regularly: empties the table when nobody can have a value that was read here. Not when the last session is closed,
   * since that may happen while a key is evicted from the table: its reader is told, and has too much unsent output.
   */
  forgetHolders(nowMs: number): void {
    const { readLeases } = this.#node;
    readLeases.forgetLapsed(nowMs);
    if (!this.#isListening || this.#sessions.size > 0 || readLeases.hasHolders) return;
    this.#isListening = false;
    this.onListening(-1);
    this.table.clear();
  }

  /**
   * Records how many invalidations a client has read, and returns the length of the read lease that it gets. For that time, it
   * may serve the values that it keeps, and replies to deletes wait for it.
   *
   * @param wantedMs The length to grant if the client confirms its invalidations quickly enough, or undefined for a heartbeat.
   * @param mayGrant False if another node may change what was read here.
   */
  confirm(session: Session, read: number, wantedMs: number | undefined, mayGrant: boolean): number {
    const { tracking, id, invalidations } = session;
    if (tracking === undefined) return 0;
    const { readLeases, clock } = this.#node;
    const confirmations = (tracking.confirmations ??= new Confirmations());
    const nowMs = clock.monotonicMs();
    const deservedMs =
      wantedMs === undefined
        ? confirmations.heartbeat(read, invalidations, nowMs)
        : confirmations.request(read, wantedMs, nowMs);
    const leaseMs = mayGrant ? deservedMs : 0;
    readLeases.heartbeat(id, read, leaseMs, nowMs);
    if (leaseMs > 0) this.#node.modes |= NodeMode.HOLDS_REPLIES;
    return leaseMs;
  }

  /** Tracks the key of the current command. Unlike CLIENT CACHING YES, this does not extend to the rest of a transaction. */
  keep(session: Session): void {
    const { tracking } = session;
    if (tracking === undefined || tracking.broadcast) return;
    this.#keeper = session;
    // The client may ask for its first read lease much later, and NOLOOP must not hide its deletes until then.
    tracking.confirmations ??= new Confirmations();
  }

  /** Returns true if a value may be pushed to the session, which needs RESP3 and the invalidations of single keys. */
  mayKeep({ tracking, protocol, closed }: Session): boolean {
    return (
      !closed &&
      protocol === 3 &&
      tracking?.confirmations !== undefined &&
      !tracking.broadcast &&
      tracking.redirect === 0
    );
  }

  /** Tracks a value that has just been pushed to a session. */
  keepPushed(session: Session, key: Block, length: number): void {
    this.#rememberRead(session, 2 * session.id + 1, key, 0, length);
    this.#node.accountExternalBytes();
  }

  remember(session: Session, command: CommandTraits, request: Request): void {
    const reader = this.readerOf(session);
    this.#keeper = undefined;
    if (command.spec.keys === undefined || reader === undefined) return;
    const { block, starts, lengths } = request;
    const count = this.#keys.locate(command.spec, request);
    for (let k = 0; k < count; k++) {
      const i = this.#keys.arguments[k];
      this.#rememberRead(session, reader, block, starts[i], lengths[i]);
    }
    this.#node.accountExternalBytes();
  }

  /** Returns how the table lists the session for the keys of its current command, or undefined if they are not tracked. */
  readerOf(session: Session): Reader | undefined {
    const { id, tracking } = session;
    if (tracking === undefined || tracking.broadcast) return undefined;
    if (session === this.#keeper) return 2 * id + 1;
    const { optIn, optOut, caching } = tracking;
    if (caching === undefined ? optIn : optOut) return undefined;
    return caching === 'nolease' ? 2 * id : 2 * id + 1;
  }

  /** Tracks the key of a command that is answered later. Pass the reader from when the command began. */
  rememberLater(session: Session, reader: Reader, request: Request, i: number): void {
    if (session.tracking === undefined || session.tracking.broadcast) return;
    this.#rememberRead(session, reader, request.block, request.starts[i], request.lengths[i]);
    this.#node.accountExternalBytes();
  }

  #rememberRead(session: Session, reader: Reader, block: Block, at: number, length: number): void {
    this.#rememberKey(session, reader, block, at, length);
    const { store } = this.#node;
    if (!store.hasTags) return;
    const ref = store.peek(session.db, block, at, length);
    if (ref !== 0)
      store.visitTags(ref, (tag, from, bytes) => this.#rememberKey(session, reader, tag, from, bytes));
  }

  #rememberKey(session: Session, reader: Reader, block: Block, at: number, length: number): void {
    if (length > MAX_KEY_BYTES) return;
    if (this.table.add(block, at, length, reader)) return;
    // There is no room for another reader.
    this.#invalidate(undefined, block, at, length);
    this.#tell(session, [byteString(block, at, length)], isLeased(reader));
  }

  /** `session` is undefined if the key expired or was evicted. */
  changed(session: Session | undefined, block: Block, at: number, length: number): void {
    if (this.#broadcasts.prefixCount > 0) this.#broadcasts.changed(session, byteString(block, at, length));
    this.#invalidate(session, block, at, length);
  }

  /**
   * The expiry of a tag is not broadcast, because its values have normally expired before it. Its readers must be told
   * nonetheless. They may still have such a value if the clock has jumped, and a later delete of the tag would not reach them.
   */
  tagExpired(name: Block, length: number): void {
    this.#invalidate(undefined, name, 0, length);
  }

  flushed(): void {
    this.table.clear();
    this.#node.readLeases.flushed();
    for (const session of this.#sessions) this.invalidateAll(session);
  }

  /** Tells a client to drop all of its values, if it tracks keys. */
  invalidateAll(session: Session): void {
    this.#tell(session, 'everything');
  }

  afterCommand(): void {
    if (this.#pending.length === 0) return;
    for (const { session, what, isLeased } of this.#pending.splice(0)) {
      if (session.tracking !== undefined) this.#send(session, session.tracking, what, isLeased);
    }
  }

  get hasBroadcasts(): boolean {
    return this.#broadcasts.hasPending;
  }

  broadcast(): void {
    this.#broadcasts.send((session, keys) => {
      if (session.tracking !== undefined) this.#send(session, session.tracking, keys);
    });
  }

  #invalidate(changedBy: Session | undefined, block: Block, at: number, length: number): void {
    const readers = this.table.take(block, at, length);
    if (readers !== undefined) this.#tellReaders(byteString(block, at, length), readers, changedBy);
  }

  #tellReaders(key: string, readers: Readers, changedBy: Session | undefined): void {
    const { readLeases, clock, gate } = this.#node;
    const keys = [key];
    for (let i = 0; i < readers.count; i++) {
      const reader = readers.id(i);
      const session = this.#sessionOf(reader);
      if (!isLeased(reader)) {
        const isAlsoLeased = i + 1 < readers.count && readers.id(i + 1) === reader + 1;
        if (session !== undefined && !isAlsoLeased) this.#tell(session, keys, false);
      } else if (session === undefined) {
        // The connection is closed, but its client may still serve the key.
        readLeases.pushed(idOf(reader), key, 0, clock.monotonicMs());
      } else if (session !== changedBy || !this.#hidesOwn(session, reader)) this.#tell(session, keys);
    }
    // There may be thousands of readers.
    gate?.recheckLease();
  }

  /** Whether the session is not told of a key that it changes with its current command. */
  #hidesOwn(session: Session, reader: Reader): boolean {
    const { tracking, lastCommand } = session;
    if (tracking?.noLoop !== true) return false;
    if (tracking.confirmations === undefined) return true;
    // It has stored a value and is its reader, so the next change is told to it.
    return ((lastCommand?.flags ?? 0) & Trait.ADDS) !== 0 && this.readerOf(session) === reader;
  }

  /** Returns undefined if the session no longer tracks keys in the default mode. */
  #sessionOf(reader: Reader): Session | undefined {
    const session = this.#node.sessions.find(idOf(reader));
    return session !== undefined && (session.modes & Mode.TRACKING) !== 0 ? session : undefined;
  }

  #tell(session: Session, what: Invalidation, isLeased = true): void {
    const { tracking } = session;
    if (tracking === undefined) return;
    const { current } = this.#node;
    const isAtWork = session === current || (current !== undefined && tracking.redirect === current.id);
    if (isAtWork) this.#pending.push({ session, what, isLeased });
    else this.#send(session, tracking, what, isLeased);
  }

  #send(session: Session, state: TrackingState, what: Invalidation, mayBeLeased = true): void {
    const { confirmations } = state;
    let isLeased = mayBeLeased;
    const target = state.redirect === 0 ? session : this.#node.sessions.find(state.redirect);
    if (target !== undefined) target.invalidations++;
    if (confirmations !== undefined) {
      // A client with a read lease must find that it has missed what it redirected.
      if (target !== session) session.invalidations++;
      isLeased &&= this.#expectConfirmation(session, confirmations, what);
    }
    if (target === undefined) {
      state.brokenRedirect = true;
      if (session.protocol === 3) this.#sayBroken(session, state.redirect);
      return;
    }
    const isSubscriber = target.subscriptions !== undefined;
    // RESP2 clients need REDIRECT, even to themselves, and a subscription.
    if (target.protocol === 2 && (state.redirect === 0 || !isSubscriber)) return;
    const out = this.#node.outbox.tryPush(target, messageBytes(what));
    if (out === undefined) return;
    if (target.protocol === 3) {
      out.push(isLeased ? 2 : 3);
      out.bulkText('invalidate');
    } else {
      out.array(3);
      out.bulkText('message');
      out.bulkText(INVALIDATE_CHANNEL);
    }
    writeKeys(out, what);
    if (target.protocol === 3 && !isLeased) out.bulkText('nolease');
  }

  /** Returns false if the client need not confirm the message. */
  #expectConfirmation(
    { id, invalidations }: Session,
    confirmations: Confirmations,
    what: Invalidation,
  ): boolean {
    const { readLeases, clock } = this.#node;
    const nowMs = clock.monotonicMs();
    let isAwaited = false;
    for (const key of what === 'everything' ? [undefined] : what)
      isAwaited = readLeases.pushed(id, key, invalidations, nowMs);
    return confirmations.pushed(invalidations, isAwaited, nowMs);
  }

  #sayBroken(session: Session, redirect: number): void {
    const out = this.#node.outbox.push(session);
    out.push(2);
    out.bulkText('tracking-redir-broken');
    out.integer(redirect);
  }
}

function idOf(reader: Reader): number {
  return Math.floor(reader / 2);
}

function isLeased(reader: Reader): boolean {
  return reader % 2 === 1;
}

function writeKeys(out: ReplyWriter, what: Invalidation): void {
  if (what === 'everything') {
    out.nil();
    return;
  }
  out.array(what.length);
  for (const key of what) out.bulkText(key);
}

function messageBytes(what: Invalidation): number {
  let bytes = 64;
  if (what !== 'everything') for (const key of what) bytes += 16 + key.length;
  return bytes;
}
