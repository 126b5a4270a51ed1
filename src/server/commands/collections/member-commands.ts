/** The parts of commands that work alike on hashes, sets and sorted sets. */
import { type Collection, type CollectionEditor, CURSOR_BITS, Kind } from '../../../collections/index.js';
import { formatDouble, type GlobPattern, type Request } from '../../../resp/index.js';
import type { CommandSession } from '../../dispatch/command-node.js';
import { TimeLimit } from '../../dispatch/time-limit.js';
import type { KeyEventName } from '../../keyspace/keyspace-notifications.js';
import { integerAtLeast } from '../arguments.js';
import { cursorArgument, MAX_PAGE_MS, scanOptions } from '../data/scan.js';
import { errors, fail } from '../errors.js';
import { commit, editCollection, readCollection, refuseGrowth } from './access.js';
import { reserveMembers } from './reservation.js';

/** A scan returns this many members at once, whatever its COUNT, as Redis does for hashes and for sets of integers. */
const SCANNED_AT_ONCE = 512;
/** A scan checks its limits after this many slots of the index. */
const SLOTS_PER_STEP = 16;
/** A match cannot be stopped halfway, so a cluster node does not begin one that could take more than a few seconds. */
const MAX_MATCH_STEPS = 2 ** 30;
/** The position of the name in an HSET or SADD with one member, which needs no reservation. */
const ONLY_POSITION: readonly number[] = [2];

/** Returns the record whose name is argument `i`, or 0. */
export function findMember(collection: Collection, { block, starts, lengths }: Request, i: number): number {
  return collection.find(block, starts[i], lengths[i]);
}

/**
 * Replies with the name of the record that was read last. Returns false if the client has been closed, as it is when the reply
 * becomes too large. The caller must then stop writing.
 */
export function replyName(session: CommandSession, collection: Collection): boolean {
  if (session.scriptFrom >= 0) session.node.scripts.allowFor(collection);
  return replyBytes(session, collection, collection.records.nameAt, collection.records.nameLength);
}

/** Like `replyName`, for the value of a field. */
export function replyFieldValue(session: CommandSession, hash: Collection): boolean {
  return replyBytes(session, hash, hash.records.valueAt, hash.records.valueLength);
}

function replyBytes(session: CommandSession, { bytes }: Collection, at: number, length: number): boolean {
  if (!session.node.limits.admitsReply(session, length)) return false;
  session.out.bulk(bytes.span(at, length), bytes.at, length);
  return true;
}

export function replyCount(session: CommandSession, request: Request, kind: Kind): void {
  const collection = readCollection(session, request, 1, kind);
  if (collection !== undefined) session.out.integer(collection.count);
}

export function replyIsMember(session: CommandSession, request: Request, kind: Kind): void {
  const collection = readCollection(session, request, 1, kind);
  if (collection !== undefined) session.out.integer(findMember(collection, request, 2) === 0 ? 0 : 1);
}

/** Stores all members of HSET or SADD, or none. Returns how many are new, or undefined after an error reply. */
export function putMembers(
  session: CommandSession,
  request: Request,
  editor: CollectionEditor,
): number | undefined {
  const { block, starts, lengths, count } = request;
  const isHash = editor.collection.kind === Kind.HASH;
  const step = isHash ? 2 : 1;
  const before = editor.collection.count;
  const positions = count > 2 + step ? reserveMembers(session, request, 2) : ONLY_POSITION;
  if (positions === undefined) return undefined;
  for (const i of positions) {
    if (!editor.put(block, starts[i], lengths[i], block, starts[i + step - 1], isHash ? lengths[i + 1] : 0))
      return refuseGrowth(session, request, 1);
  }
  const added = editor.collection.count - before;
  return commit(session, request, 1, isHash ? 'hset' : 'sadd') ? added : undefined;
}

export function removeMembers(
  session: CommandSession,
  request: Request,
  kind: Kind,
  event: KeyEventName,
): void {
  const editor = editCollection(session, request, 1, kind);
  if (editor === undefined) return;
  const { collection } = editor;
  const before = collection.count;
  collection.removeMany(request.count - 2, () => {
    for (let i = 2; i < request.count; i++)
      editor.remove(request.block, request.starts[i], request.lengths[i]);
  });
  const removed = before - collection.count;
  commit(session, request, 1, event);
  session.out.integer(removed);
}

/** Reads the optional count of SPOP, ZPOPMIN and ZPOPMAX. */
export function popCount(session: CommandSession, request: Request): number | undefined {
  if (request.count > 3) return fail(session, errors.syntax);
  return request.count === 2 ? 1 : integerAtLeast(session, request, 2, 0, errors.notPositive);
}

export function scanMembers(session: CommandSession, request: Request, kind: Kind): undefined {
  const { out } = session;
  let cursor = cursorArgument(request, 2, CURSOR_BITS);
  if (cursor === undefined) return fail(session, errors.invalidCursor);
  const collection = readCollection(session, request, 1, kind);
  if (collection === undefined) return;
  // Redis does not look at the options if the key is missing.
  const from = collection.count === 0 ? request.count : 3;
  const options = scanOptions(session, request, from, kind === Kind.HASH ? 'NOVALUES' : undefined);
  if (options === undefined) return;
  const { records, order } = collection;
  const found: number[] = [];
  const pattern = options.pattern?.isAll ? undefined : options.pattern;
  cursor = scanPage(session, collection, cursor, options.count, pattern, found);
  if (cursor === undefined)
    return fail(
      session,
      new TimeLimit(session).error(request.text(0).toUpperCase(), 'Use a shorter pattern.'),
    );
  const hasValues = kind !== Kind.SET && options.hasValues;
  out.array(2);
  out.bulkText(String(cursor));
  out.array(hasValues ? 2 * found.length : found.length);
  for (const record of found) {
    records.read(record);
    if (!replyName(session, collection)) return;
    if (kind === Kind.SORTED_SET) out.bulkText(formatDouble(order.scoreOf(record)));
    else if (hasValues && !replyFieldValue(session, collection)) return;
  }
}

/** Adds the matching records of one page to `found`. Returns the next cursor, or undefined if matching takes too long. */
function scanPage(
  session: CommandSession,
  collection: Collection,
  cursor: number,
  count: number,
  pattern: GlobPattern | undefined,
  found: number[],
): number | undefined {
  const { bytes, records } = collection;
  const [pageLimit, commandLimit] = [new TimeLimit(session, MAX_PAGE_MS), new TimeLimit(session)];
  let left = count;
  let isLate = false;
  const visit = (record: number): void => {
    const { nameAt, nameLength } = records;
    const steps = nameLength * (pattern?.maxStepsPerByte ?? 1);
    isLate ||=
      commandLimit.isReachedAfter(steps) || (steps > MAX_MATCH_STEPS && session.node.gate !== undefined);
    if (isLate) return;
    left = pageLimit.isReachedAfter(steps) ? 0 : left - 1;
    if (pattern?.matches(bytes.span(nameAt, nameLength), bytes.at, nameLength) !== false) found.push(record);
  };
  if (cursor === 0 && collection.count <= SCANNED_AT_ONCE) collection.forEach(visit);
  else {
    // Slots without members count too, because a client that removes each page leaves long stretches of them.
    do cursor = collection.scan(cursor, SLOTS_PER_STEP, visit);
    while (cursor !== 0 && left > 0 && !isLate && !pageLimit.isReachedAfter(SLOTS_PER_STEP));
  }
  return isLate ? undefined : cursor;
}
