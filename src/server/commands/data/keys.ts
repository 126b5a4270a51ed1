import { equalBytes } from '../../../base/index.js';
import { Kind } from '../../../collections/index.js';
import type { CommandName, Request } from '../../../resp/index.js';
import { MAX_KEY_BYTES, type Ref, STRING } from '../../../store/index.js';
import type { CommandSession, Handler } from '../../dispatch/command-node.js';
import { TimeLimit } from '../../dispatch/time-limit.js';
import type { KeyEventName } from '../../keyspace/keyspace-notifications.js';
import { ALL_DATABASES } from '../../keyspace/watches.js';
import { databaseArgument, int32Argument, isDatabase } from '../arguments.js';
import { errors, fail } from '../errors.js';
import {
  changed,
  deletedMissing,
  findKey,
  inspectKey,
  isListed,
  locateKey,
  notify,
  readKey,
  refuse,
  scratch,
} from './values.js';

export const keyHandlers = {
  del: deleteKeys,
  unlink: deleteKeys,

  exists(session, request) {
    let count = 0;
    for (let i = 1; i < request.count; i++) {
      if (inspectKey(session, request, i) !== 0) count++;
    }
    session.out.integer(count);
  },

  /** Touches even after CLIENT NO-TOUCH. */
  touch(session, request) {
    const { store } = session.node;
    let count = 0;
    for (let i = 1; i < request.count; i++) {
      if (store.read(session.db, request.block, request.starts[i], request.lengths[i]) !== 0) count++;
      else notify(session, request, i, 'keymiss');
    }
    session.out.integer(count);
  },

  type(session, request) {
    const ref = inspectKey(session, request, 1);
    session.out.simple(ref === 0 ? 'none' : typeName(session, ref));
  },

  randomkey(session) {
    const { out, node } = session;
    // The search can take long if the user may see only few of the keys.
    const limit = new TimeLimit(session);
    const ends = (one: Ref): boolean =>
      isListed(session, one) || limit.isReachedAfter(node.store.keyLength(one));
    const ref = node.store.random(session.db, ends);
    if (ref === 0) return out.nil();
    if (!isListed(session, ref)) return out.error(limit.error('RANDOMKEY', 'Use SCAN instead.'));
    const length = node.store.keyLength(ref);
    node.store.copyKey(ref, scratch, 0);
    out.bulk(scratch, 0, length);
  },

  rename(session, request) {
    if (findKey(session, request, 1) === 0) session.out.error(errors.noSuchKey);
    else if (sameArguments(request, 1, 2)) session.out.ok();
    else if (renameTo(session, request)) session.out.ok();
    else refuse(session, request, 2);
  },

  renamenx(session, request) {
    const { out } = session;
    if (findKey(session, request, 1) === 0) out.error(errors.noSuchKey);
    else if (findKey(session, request, 2) !== 0) out.integer(0);
    else if (renameTo(session, request)) out.integer(1);
    else refuse(session, request, 2);
  },

  copy(session, request) {
    const { out } = session;
    const { store } = session.node;
    const options = copyOptions(session, request);
    if (options === undefined) return;
    const { db, replace } = options;
    if (db !== 0 && session.node.gate !== undefined)
      return out.error('ERR Copying to another database is not allowed in cluster mode');
    if (db === session.db && sameArguments(request, 1, 2)) return out.error(errors.sameObject);
    // Looked up first: removing an expired target would move the source.
    const taken = findIn(session, request, db, 2) !== 0;
    const source = readKey(session, request, 1);
    if (source === 0 || (taken && !replace)) out.integer(0);
    else if (
      store.fits(request.lengths[2], store.valueLength(source)) &&
      copyTo(session, request, source, db, 2)
    ) {
      notifyIn(session, request, db, 2, 'copy_to');
      out.integer(1);
    } else refuse(session, request, 2);
  },

  move(session, request) {
    const { out } = session;
    if (session.node.gate !== undefined) return out.error('ERR MOVE is not allowed in cluster mode');
    const db = databaseArgument(session, request, 2);
    if (db === undefined) return;
    if (db === session.db) return out.error(errors.sameObject);
    if (findIn(session, request, db, 1) !== 0 || findKey(session, request, 1) === 0) out.integer(0);
    else if (moveTo(session, request, db, 1)) {
      notify(session, request, 1, 'move_from');
      notifyIn(session, request, db, 1, 'move_to');
      out.integer(1);
    } else refuse(session, request, 1);
  },

  swapdb(session, request) {
    const { out, node } = session;
    if (node.gate !== undefined) return out.error('ERR SWAPDB is not allowed in cluster mode');
    const a = int32Argument(session, request, 1, errors.firstDatabase);
    if (a === undefined) return;
    const b = int32Argument(session, request, 2, errors.secondDatabase);
    if (b === undefined) return;
    if (!isDatabase(a) || !isDatabase(b)) return out.error(errors.databaseRange);
    if (a !== b) {
      node.keyspace.swapping(a, b);
      node.store.swap(a, b);
    }
    out.ok();
  },

  dbsize: (session) => session.out.integer(session.node.store.count(session.db)),

  flushdb(session, request) {
    if (!flushMode(session, request)) return;
    session.node.keyspace.flushing(session.db);
    session.node.store.flush(session.db);
    session.out.ok();
  },

  flushall(session, request) {
    if (!flushMode(session, request)) return;
    session.node.keyspace.flushing(ALL_DATABASES);
    session.node.store.flushAll();
    session.out.ok();
  },
} satisfies Partial<Record<CommandName, Handler>>;

function deleteKeys(session: CommandSession, request: Request): void {
  let count = 0;
  for (let i = 1; i < request.count; i++) if (deleteKey(session, request, i)) count++;
  session.out.integer(count);
}

/** Deletes the key in argument `i`, and returns whether it had an entry. */
export function deleteKey(session: CommandSession, request: Request, i: number): boolean {
  const ref = locateKey(session, request, i);
  if (ref === 0) {
    deletedMissing(session, request, i);
    return false;
  }
  session.node.store.remove(ref);
  changed(session, request, i);
  notify(session, request, i, 'del');
  return true;
}

const KIND_NAMES = { [Kind.HASH]: 'hash', [Kind.SET]: 'set', [Kind.SORTED_SET]: 'zset' } as const;

export function typeName({ node }: CommandSession, ref: Ref): string {
  const kind = node.collections.kindOf(ref);
  if (kind !== undefined) return KIND_NAMES[kind];
  return node.store.type(ref) === STRING ? 'string' : 'unknown';
}

function findIn(session: CommandSession, request: Request, db: number, i: number): Ref {
  return session.node.store.find(db, request.block, request.starts[i], request.lengths[i]);
}

function sameArguments(request: Request, i: number, j: number): boolean {
  const { block, starts, lengths } = request;
  return lengths[i] === lengths[j] && equalBytes(block, starts[i], block, starts[j], lengths[i]);
}

/** Returns false if there is no room. */
function copyTo(session: CommandSession, request: Request, source: Ref, db: number, to: number): boolean {
  const { block, starts, lengths } = request;
  const { store, keyspace } = session.node;
  if (lengths[to] > MAX_KEY_BYTES) return false;
  if (store.copyEntry(source, db, block, starts[to], lengths[to]) === 0) return false;
  keyspace.changed(session, db, block, starts[to], lengths[to]);
  // Redis deletes an existing target first.
  notifyIn(session, request, db, to, 'new');
  return true;
}

/** Argument 1 must exist. */
function moveTo(session: CommandSession, request: Request, db: number, to: number): boolean {
  // Removing an expired target later would move the source.
  findIn(session, request, db, to);
  if (!copyTo(session, request, locateKey(session, request, 1), db, to)) return false;
  session.node.store.remove(locateKey(session, request, 1));
  changed(session, request, 1);
  return true;
}

function renameTo(session: CommandSession, request: Request): boolean {
  if (!moveTo(session, request, session.db, 2)) return false;
  notify(session, request, 1, 'rename_from');
  notify(session, request, 2, 'rename_to');
  return true;
}

function notifyIn(
  session: CommandSession,
  request: Request,
  db: number,
  i: number,
  event: KeyEventName,
): void {
  const { events } = session.node.keyspace;
  events.notify(event, db, request.block, request.starts[i], request.lengths[i]);
}

function copyOptions(
  session: CommandSession,
  request: Request,
): { db: number; replace: boolean } | undefined {
  let db = session.db;
  let replace = false;
  for (let i = 3; i < request.count; i++) {
    if (request.is(i, 'REPLACE')) {
      replace = true;
    } else if (request.is(i, 'DB') && i + 1 < request.count) {
      const target = databaseArgument(session, request, ++i);
      if (target === undefined) return undefined;
      db = target;
    } else return fail(session, errors.syntax);
  }
  return { db, replace };
}

/** SYNC and ASYNC do the same, since emptying is O(1). */
function flushMode(session: CommandSession, request: Request): boolean {
  if (request.count === 1) return true;
  if (request.count === 2 && (request.is(1, 'SYNC') || request.is(1, 'ASYNC'))) return true;
  session.out.error(errors.syntax);
  return false;
}
