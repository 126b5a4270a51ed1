/** HRANDFIELD, SRANDMEMBER and SPOP. Every member is equally likely. */
import type { RandomSource } from '../../../base/index.js';
import { type Collection, Kind } from '../../../collections/index.js';
import type { CommandName, Request } from '../../../resp/index.js';
import type { CommandSession, Handler } from '../../dispatch/command-node.js';
import { integerArgument } from '../arguments.js';
import { MAX_INT64, MIN_INT64 } from '../data/decimal.js';
import { errors, fail } from '../errors.js';
import { commit, editCollection, hasTimeLeft, readCollection, removeAll } from './access.js';
import { popCount, replyFieldValue, replyName } from './member-commands.js';

/** A negative count allows repetitions, so the size of the collection does not bound the reply. */
const MAX_REPEATED = 1_000_000;
/** For a larger share of the members, visiting all of them is faster than drawing until enough are different. */
const MAX_DRAWN_SHARE = 1 / 8;

export const randomMemberHandlers = {
  hrandfield(session, request) {
    const count = countArgument(session, request);
    if (count === undefined) return;
    const hasValues = request.count === 4 && request.is(3, 'WITHVALUES');
    if (request.count > 3 && !hasValues) return fail(session, errors.syntax);
    const exact = hasValues ? (request.bigInteger(2) ?? 0n) : 0n;
    if (exact > MAX_INT64 / 2n || exact < -MAX_INT64 / 2n) return fail(session, 'ERR value is out of range');
    replyRandom(session, request, Kind.HASH, count, hasValues);
  },

  srandmember(session, request) {
    const count = request.count > 3 ? fail(session, errors.syntax) : countArgument(session, request);
    if (count !== undefined) replyRandom(session, request, Kind.SET, count, false);
  },

  spop(session, request) {
    const { out, node } = session;
    const count = popCount(session, request);
    if (count === undefined) return;
    const editor = editCollection(session, request, 1, Kind.SET);
    if (editor === undefined) return;
    const chosen = differentRecords(editor.collection, count, node.collections.random);
    if (request.count === 3) out.set(chosen.length);
    else if (chosen.length === 0) out.nil();
    // Writing the reply can throw, so it comes first. The members are removed even if the client has been closed.
    replyRecords(session, editor.collection, chosen, false);
    if (chosen.length === editor.collection.count) return removeAll(session, request, 'spop');
    editor.removeRecords(chosen);
    commit(session, request, 1, 'spop');
  },
} satisfies Partial<Record<CommandName, Handler>>;

function countArgument(session: CommandSession, request: Request): number | undefined {
  if (request.count === 2) return 1;
  if (request.bigInteger(2) !== MIN_INT64) return integerArgument(session, request, 2);
  return fail(session, `ERR value is out of range, value must between ${-MAX_INT64} and ${MAX_INT64}`);
}

function replyRandom(
  session: CommandSession,
  request: Request,
  kind: Kind,
  count: number,
  hasValues: boolean,
): undefined {
  const {
    out,
    node: {
      collections: { random },
    },
  } = session;
  const collection = readCollection(session, request, 1, kind);
  if (collection === undefined) return;
  const repeated = collection.count === 0 ? 0 : -count;
  if (repeated > MAX_REPEATED)
    return fail(
      session,
      `ERR the count is ${request.text(2)}, but the limit is -${MAX_REPEATED}. Use several commands.`,
    );
  if (repeated > 0 && !hasTimeLeft(session, request)) return;
  const chosen =
    count < 0 ? repeatedRecords(collection, repeated, random) : differentRecords(collection, count, random);
  if (request.count > 2) out.array(hasValues && out.protocol === 2 ? 2 * chosen.length : chosen.length);
  else if (chosen.length === 0) out.nil();
  replyRecords(session, collection, chosen, hasValues);
}

/** Stops after closing a client for which the reply would be too large. */
function replyRecords(
  session: CommandSession,
  collection: Collection,
  chosen: readonly number[],
  hasValues: boolean,
): void {
  const { out } = session;
  const { records } = collection;
  for (const record of chosen) {
    records.read(record);
    if (hasValues && out.protocol === 3) out.array(2);
    if (!replyName(session, collection) || (hasValues && !replyFieldValue(session, collection))) return;
  }
}

function repeatedRecords(collection: Collection, count: number, random: RandomSource): number[] {
  if (count <= collection.count) return Array.from({ length: count }, () => collection.randomRecord(random));
  // The index of a few large members is nearly empty, so each draw from it would take many attempts.
  const all = differentRecords(collection, collection.count, random);
  return Array.from({ length: count }, () => all[random.below(all.length)]);
}

function differentRecords(collection: Collection, count: number, random: RandomSource): number[] {
  if (count <= collection.count * MAX_DRAWN_SHARE) {
    const drawn = new Set<number>();
    while (drawn.size < count) drawn.add(collection.randomRecord(random));
    return [...drawn];
  }
  const chosen: number[] = [];
  let unvisited = collection.count;
  collection.forEach((record) => {
    if (random.below(unvisited--) < count - chosen.length) chosen.push(record);
  });
  return chosen;
}
