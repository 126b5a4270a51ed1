/**
 * Access to the entries of a request's keys.
 *
 *              counts hits   makes the key the     for
 *              and misses    last one to evict
 *   readKey       yes             yes              reads
 *   inspectKey    yes             no               EXISTS, TTL, TYPE
 *   peekKey       yes             no               OBJECT, which causes no `keymiss` notifications
 *   findKey       no              yes              changes, so that a lock is not evicted while others try to take it
 *   locateKey     no              no               deletes, and keys that were looked up before
 *
 * These find a key of any type. A handler that reads or changes the bytes of a value uses `readString` or `findString`
 * instead. For a collection, they reply with WRONGTYPE and return undefined, which the compiler makes the handler check.
 *
 * A ref is invalid after any change of the store, and a lookup may remove an expired key. So a handler that needs two
 * entries looks up both, and then each again before using it.
 */
import { Block, equalBytes } from '../../../base/index.js';
import type { ReplyWriter, Request } from '../../../resp/index.js';
import {
  COLLECTION,
  MAX_KEY_BYTES,
  MAX_VALUE_BYTES,
  MOST_LOADED,
  type Ref,
  STRING,
  type Store,
  TAG,
} from '../../../store/index.js';
import { Access } from '../../acl/user.js';
import { Mode } from '../../connection/session.js';
import type { CommandSession } from '../../dispatch/command-node.js';
import { OUT_OF_MEMORY_ERROR } from '../../dispatch/out-of-memory.js';
import type { KeyEventName } from '../../keyspace/keyspace-notifications.js';
import { errors, fail, valueTooLong } from '../errors.js';

/** Values are processed in pieces of this size. Only the used part of the block takes memory. */
export const SCRATCH_BYTES = 1024 * 1024;
/** For use within one handler; other functions may overwrite it. */
export const scratch = Block.ofLength(SCRATCH_BYTES);

export function readString(session: CommandSession, request: Request, i: number): Ref | undefined {
  return asString(session, readKey(session, request, i));
}

export function findString(session: CommandSession, request: Request, i: number): Ref | undefined {
  return asString(session, findKey(session, request, i));
}

function asString(session: CommandSession, ref: Ref): Ref | undefined {
  return isCollection(session, ref) ? fail(session, errors.wrongType) : ref;
}

export function isCollection(session: CommandSession, ref: Ref): boolean {
  return ref !== 0 && session.node.store.type(ref) === COLLECTION;
}

export function readKey(
  session: CommandSession,
  request: Request,
  i: number,
  hash = hashOf(session, request, i),
): Ref {
  if ((session.modes & Mode.NO_TOUCH) !== 0) return inspectKey(session, request, i);
  const { block, starts, lengths } = request;
  const ref = session.node.store.read(session.db, block, starts[i], lengths[i], hash);
  if (ref === 0) notify(session, request, i, 'keymiss');
  return ref;
}

export function inspectKey(session: CommandSession, request: Request, i: number): Ref {
  const ref = peekKey(session, request, i);
  if (ref === 0) notify(session, request, i, 'keymiss');
  return ref;
}

export function peekKey(session: CommandSession, request: Request, i: number): Ref {
  const { block, starts, lengths } = request;
  return session.node.store.inspect(session.db, block, starts[i], lengths[i], hashOf(session, request, i));
}

export function findKey(session: CommandSession, request: Request, i: number): Ref {
  const ref = locateKey(session, request, i);
  if (ref !== 0 && (session.modes & Mode.NO_TOUCH) === 0) session.node.store.touch(ref);
  return ref;
}

export function locateKey(session: CommandSession, request: Request, i: number): Ref {
  const { block, starts, lengths } = request;
  return session.node.store.find(session.db, block, starts[i], lengths[i], hashOf(session, request, i));
}

export function hashOf({ node, db }: CommandSession, request: Request, i: number): number {
  if (i === 1 && request.keyHash !== 0) return request.keyHash;
  return node.store.hashOf(db, request.block, request.starts[i], request.lengths[i]);
}

const hashes = new Int32Array(MOST_LOADED);

/** Replies with the values of all arguments. Loads the entries of `MOST_LOADED` keys together: see store/prefetch.ts. */
export function replyValues(session: CommandSession, request: Request): void {
  const { store, limits } = session.node;
  const { count } = request;
  for (let first = 1; first < count; first += MOST_LOADED) {
    // Values that are in one piece are small enough to be checked together.
    if (first > 1 && !limits.admitsReply(session, 0)) return;
    const loaded = Math.min(MOST_LOADED, count - first);
    for (let n = 0; n < loaded; n++) hashes[n] = hashOf(session, request, first + n);
    store.load(hashes, loaded);
    for (let n = 0; n < loaded; n++) {
      const ref = readKey(session, request, first + n, hashes[n]);
      const value = ref === 0 ? undefined : store.valueSpan(ref);
      if (value !== undefined) session.out.bulk(value.block, value.at, value.length);
      else if (ref === 0 || isCollection(session, ref)) session.out.nil();
      else if (limits.admitsReply(session, store.valueLength(ref))) replyValue(session.out, store, ref);
      else return;
    }
  }
}

/** Publishes a keyspace notification for the key at argument i. */
export function notify(session: CommandSession, request: Request, i: number, event: KeyEventName): void {
  const { events } = session.node.keyspace;
  if (events.isOn) events.notify(event, session.db, request.block, request.starts[i], request.lengths[i]);
}

/** Whether a `new` notification is needed for the key at argument i. */
export function isNewKey(session: CommandSession, request: Request, i: number): boolean {
  const { events } = session.node.keyspace;
  return events.isOn && events.wants('new') && locateKey(session, request, i) === 0;
}

/** Must be called after each change of the key at argument i. */
export function changed(session: CommandSession, request: Request, i: number): void {
  session.node.keyspace.changed(session, session.db, request.block, request.starts[i], request.lengths[i]);
}

const part = { at: 0, length: 0 };

/** `changed` for argument 1 after writing a part of its value. `before`: the entry before that, 0 if there was none. */
export function changedPart(
  session: CommandSession,
  request: Request,
  before: Ref,
  ref: Ref,
  at: number,
  length: number,
): void {
  part.at = at;
  part.length = length;
  const { block, starts, lengths } = request;
  const known = before === 0 ? undefined : part;
  session.node.keyspace.changed(session, session.db, block, starts[1], lengths[1], ref, known);
}

/** `changed` for a key of which only the expiry or staleness has changed, or which was removed for that. */
export function changedLifetimes(session: CommandSession, request: Request, i: number): void {
  const { block, starts, lengths } = request;
  session.node.keyspace.changed(session, session.db, block, starts[i], lengths[i], undefined, 'lifetimes');
}

/** Must be called instead of `changed` if the key to be deleted does not exist. */
export function deletedMissing(session: CommandSession, request: Request, i: number): void {
  const { block, starts, lengths } = request;
  session.node.keyspace.deletedMissing(session.db, block, starts[i], lengths[i]);
}

/**
 * Stores argument `valueAt` under argument `keyAt`. Returns false, and changes nothing, if there is no room: call
 * `refuse` then.
 */
export function putValue(
  session: CommandSession,
  request: Request,
  keyAt: number,
  valueAt: number,
  expiry: number,
): boolean {
  const { block, starts, lengths } = request;
  if (!putBytes(session, request, keyAt, block, starts[valueAt], lengths[valueAt], expiry)) return false;
  session.node.keyspace.stored(session, request, keyAt, valueAt, expiry);
  notify(session, request, keyAt, 'set');
  return true;
}

/** `putValue` with any bytes. The caller reports the change, and publishes the notification. */
export function putBytes(
  session: CommandSession,
  request: Request,
  keyAt: number,
  value: Block,
  valueAt: number,
  valueLength: number,
  expiry: number,
): boolean {
  const { block, starts, lengths } = request;
  const { store } = session.node;
  const db = session.db;
  const at = starts[keyAt];
  const length = lengths[keyAt];
  if (length > MAX_KEY_BYTES) return false;
  const isNew = isNewKey(session, request, keyAt);
  const hash = hashOf(session, request, keyAt);
  const ref = store.set(db, block, at, length, value, valueAt, valueLength, expiry, STRING, hash);
  if (ref === 0) return false;
  if (isNew) notify(session, request, keyAt, 'new');
  return true;
}

/**
 * Extends the value of argument 1 with zeros; creates it if `ref` is 0. Returns its entry, or 0 after an error reply, and
 * then changes nothing. `tooLong` is the error of Redis for a value that would exceed `proto-max-bulk-len`.
 */
export function growValue(
  session: CommandSession,
  request: Request,
  ref: Ref,
  length: number,
  tooLong: string,
): Ref {
  const { maxBulkBytes } = session.node.config;
  if (length > maxBulkBytes) {
    // No setting allows more than MAX_VALUE_BYTES.
    session.out.error(length > MAX_VALUE_BYTES ? tooLong : valueTooLong(tooLong, length, maxBulkBytes));
    return 0;
  }
  const grown =
    ref === 0 ? createValue(session, request, length) : session.node.store.resizeValue(ref, length);
  if (grown === 0) refuse(session, request, 1);
  return grown;
}

/** Stores zeros under argument 1. Returns 0 if there is no room. */
function createValue(session: CommandSession, request: Request, length: number): Ref {
  const { store } = session.node;
  const keyLength = request.lengths[1];
  if (keyLength > MAX_KEY_BYTES || !store.fits(keyLength, length)) return 0;
  notify(session, request, 1, 'new');
  const fresh = store.set(session.db, request.block, request.starts[1], keyLength, scratch, 0, 0, 0);
  return store.resizeValue(fresh, length);
}

/** Replies with the error for a key that cannot be stored. The key is in argument `i`. */
export function refuse(session: CommandSession, request: Request, i: number): undefined {
  if (request.lengths[i] > MAX_KEY_BYTES) return fail(session, errors.keyTooLong);
  // Under the other policies, the value alone is too large.
  if (session.node.store.eviction === 'volatile-lru') session.node.refusedWrites.outOfMemory();
  return fail(session, OUT_OF_MEMORY_ERROR);
}

export function replyValue(out: ReplyWriter, store: Store, ref: Ref): void {
  const value = store.valueSpan(ref);
  if (value === undefined) replyPart(out, store, ref, 0, store.valueLength(ref));
  else out.bulk(value.block, value.at, value.length);
}

export function replyPart(out: ReplyWriter, store: Store, ref: Ref, from: number, length: number): void {
  const at = out.bulkHeader(length);
  store.copyValue(ref, from, length, out.block, at);
  out.advance(length);
  out.crlf();
}

/**
 * Whether commands that list keys show this entry. A client could not use the name of any other entry, because the node
 * would redirect it: each shard has its own entry for a tag, and keys of other slots are here only while they move.
 */
export function isListed({ node: { store, gate }, user }: CommandSession, ref: Ref): boolean {
  if (store.type(ref) === TAG || gate?.isForeign(ref) === true) return false;
  if (!user.isRestricted) return true;
  store.copyKey(ref, scratch, 0);
  return user.mayAccess(scratch, 0, store.keyLength(ref), Access.NAME);
}

/** Replies with an array of the keys of these entries. */
export function replyKeys({ out, node }: CommandSession, refs: readonly Ref[]): void {
  out.array(refs.length);
  for (const ref of refs) {
    const length = node.store.keyLength(ref);
    const at = out.bulkHeader(length);
    node.store.copyKey(ref, out.block, at);
    out.advance(length);
    out.crlf();
  }
}

export function valueEquals(store: Store, ref: Ref, block: Block, at: number, length: number): boolean {
  if (store.valueLength(ref) !== length) return false;
  for (let done = 0; done < length; done += SCRATCH_BYTES) {
    const count = Math.min(SCRATCH_BYTES, length - done);
    store.copyValue(ref, done, count, scratch, 0);
    if (!equalBytes(scratch, 0, block, at + done, count)) return false;
  }
  return true;
}

/** 0 if the key does not exist. */
export function lengthOfValue(session: CommandSession, request: Request, i: number): number {
  const ref = locateKey(session, request, i);
  return ref === 0 ? 0 : session.node.store.valueLength(ref);
}

/** "" if the key does not exist. */
export function copyOfValue(session: CommandSession, request: Request, i: number): Block {
  const store = session.node.store;
  const ref = locateKey(session, request, i);
  const length = ref === 0 ? 0 : store.valueLength(ref);
  const copy = Block.ofLength(length);
  if (length > 0) store.copyValue(ref, 0, length, copy, 0);
  return copy;
}
