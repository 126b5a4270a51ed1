import {
  type Collection,
  type CollectionEditor,
  Kind,
  MAX_COLLECTION_BYTES,
} from '../../../collections/index.js';
import type { CommandName, Request } from '../../../resp/index.js';
import type { Ref } from '../../../store/index.js';
import type { CommandSession, Handler } from '../../dispatch/command-node.js';
import { TimeLimit } from '../../dispatch/time-limit.js';
import { integerAtLeast } from '../arguments.js';
import { deleteKey } from '../data/keys.js';
import { findKey, locateKey, notify, readKey } from '../data/values.js';
import { errors, fail } from '../errors.js';
import {
  commit,
  compactOrDelete,
  editCollection,
  newCollection,
  openAs,
  openEditor,
  readCollection,
  refuseGrowth,
  refuseSize,
  reportChanges,
  save,
} from './access.js';
import {
  findMember,
  putMembers,
  removeMembers,
  replyCount,
  replyIsMember,
  replyName,
  scanMembers,
} from './member-commands.js';

type Operation = 'sunion' | 'sinter' | 'sdiff';

export const unsortedSetHandlers = {
  sadd(session, request) {
    const editor = editCollection(session, request, 1, Kind.SET);
    const added = editor && putMembers(session, request, editor);
    if (added !== undefined) session.out.integer(added);
  },

  srem: (session, request) => removeMembers(session, request, Kind.SET, 'srem'),
  smembers: (session, request) => replySet(session, readCollection(session, request, 1, Kind.SET)),
  sismember: (session, request) => replyIsMember(session, request, Kind.SET),
  scard: (session, request) => replyCount(session, request, Kind.SET),
  sscan: (session, request) => scanMembers(session, request, Kind.SET),

  smismember(session, request) {
    const set = readCollection(session, request, 1, Kind.SET);
    if (set === undefined) return;
    session.out.array(request.count - 2);
    for (let i = 2; i < request.count; i++) session.out.integer(findMember(set, request, i) === 0 ? 0 : 1);
  },

  smove(session, request) {
    const { block, starts, lengths } = request;
    const [from, to] = [findKey(session, request, 1), locateKey(session, request, 2)];
    if (from === 0) return session.out.integer(0);
    const source = openAs(session, request, to, Kind.SET) && openAs(session, request, from, Kind.SET);
    if (source === undefined) return;
    const isMember = findMember(source, request, 3) !== 0;
    if (!isMember || from === to) return session.out.integer(isMember ? 1 : 0);
    const isLast = source.count === 1;
    // Adding comes first, because only that can fail. Invalidations and notifications have the order of Redis.
    const target = openEditor(session, request, 2, Kind.SET);
    if (!target?.put(block, starts[3], lengths[3], block, 0, 0)) return refuseGrowth(session, request, 2);
    const wasAdded = target.hasChanged;
    if (!save(session, request, 2)) return;
    // Making room may have evicted the source.
    if (openEditor(session, request, 1, Kind.SET)?.remove(block, starts[3], lengths[3])) {
      compactOrDelete(session);
      reportChanges(session, request, 1);
      notify(session, request, 1, 'srem');
      if (isLast) notify(session, request, 1, 'del');
    }
    if (wasAdded) {
      // The editor has been reused for the source, so the change of the destination is recorded again.
      target.changes.begin(Kind.SET, to !== 0);
      target.changes.add(block, starts[3], lengths[3], block, 0, 0);
      reportChanges(session, request, 2);
    }
    if (to === 0) notify(session, request, 2, 'new');
    if (wasAdded) notify(session, request, 2, 'sadd');
    session.out.integer(1);
  },

  sunion: (session, request) => replyCombined(session, request, 'sunion'),
  sinter: (session, request) => replyCombined(session, request, 'sinter'),
  sdiff: (session, request) => replyCombined(session, request, 'sdiff'),
  sunionstore: (session, request) => storeCombined(session, request, 'sunion'),
  sinterstore: (session, request) => storeCombined(session, request, 'sinter'),
  sdiffstore: (session, request) => storeCombined(session, request, 'sdiff'),

  sintercard(session, request) {
    const keys = integerAtLeast(session, request, 1, 1, 'ERR numkeys should be greater than 0');
    if (keys === undefined) return;
    if (keys > request.count - 2)
      return fail(session, "ERR Number of keys can't be greater than number of args");
    let limit: number | undefined = 0;
    for (let i = 2 + keys; i < request.count; i += 2) {
      if (!request.is(i, 'LIMIT') || i + 1 === request.count) return fail(session, errors.syntax);
      limit = integerAtLeast(session, request, i + 1, 0, "ERR LIMIT can't be negative");
      if (limit === undefined) return;
    }
    const common = combine(session, request, 'sinter', 2, 2 + keys, unstoredSet(session), limit || undefined);
    if (common !== undefined) session.out.integer(common.count);
  },
} satisfies Partial<Record<CommandName, Handler>>;

function replySet(session: CommandSession, set: Collection | undefined): void {
  if (set === undefined) return;
  session.out.set(set.count);
  set.every(() => replyName(session, set));
}

function replyCombined(session: CommandSession, request: Request, operation: Operation): void {
  replySet(session, combine(session, request, operation, 1, request.count, unstoredSet(session)));
}

function storeCombined(session: CommandSession, request: Request, operation: Operation): void {
  const result = newCollection(session, Kind.SET);
  const count = combine(session, request, operation, 2, request.count, result)?.count;
  if (count === undefined) return;
  if (count === 0) deleteKey(session, request, 1);
  else if (!commit(session, request, 1, `${operation}store`)) return;
  session.out.integer(count);
}

/** A result that is not stored may be larger than this node's settings allow for a key. */
function unstoredSet(session: CommandSession): CollectionEditor {
  const editor = newCollection(session, Kind.SET);
  editor.maxBytes = MAX_COLLECTION_BYTES;
  return editor;
}

/** Combines the sets of the arguments from `from` to before `to` in `result`. Returns undefined after an error reply. */
function combine(
  session: CommandSession,
  request: Request,
  operation: Operation,
  from: number,
  to: number,
  result: CollectionEditor,
  maxCount = Number.POSITIVE_INFINITY,
): Collection | undefined {
  const {
    store,
    collections: { reader, otherReader },
  } = session.node;
  // Looking a key up may remove an expired one, but moves no other entry.
  const sets: { ref: Ref; count: number }[] = [];
  for (let i = from; i < to; i++) {
    const ref = readKey(session, request, i);
    const set = openAs(session, request, ref, Kind.SET);
    if (set === undefined) return undefined;
    sets.push({ ref, count: set.count });
  }
  if (operation === 'sinter') sets.sort((a, b) => a.count - b.count);
  const refs = sets.map(({ ref }) => ref);
  // A key that the request repeats is processed only once.
  const filters = operation === 'sunion' ? [] : [...new Set(refs.splice(1))].filter((ref) => ref !== 0);
  const limit = new TimeLimit(session);
  const visit = (): boolean => {
    const { nameAt, nameLength } = reader.records;
    const name = reader.bytes.span(nameAt, nameLength);
    const { at } = reader.bytes;
    for (const ref of filters) {
      if (limit.isReachedAfter(nameLength)) return false;
      const isInFilter = otherReader.open(store, ref).find(name, at, nameLength) !== 0;
      if (isInFilter === (operation === 'sdiff')) return true;
    }
    if (limit.isReachedAfter(nameLength)) return false;
    return result.put(name, at, nameLength, name, 0, 0) && result.collection.count < maxCount;
  };
  const isComplete = [...new Set(refs)].every((ref) => ref === 0 || reader.open(store, ref).every(visit));
  if (isComplete || result.collection.count === maxCount) return result.collection;
  const name = request.text(0).toUpperCase();
  if (limit.isReached) return fail(session, limit.error(name, 'Combine fewer or smaller sets.'));
  return name.endsWith('STORE') ? refuseGrowth(session, request, 1) : refuseSize(session);
}
