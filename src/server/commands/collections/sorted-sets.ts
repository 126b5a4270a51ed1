/** The commands on single members of sorted sets. Those on ranges are in sorted-ranges.ts. */
import { Block } from '../../../base/index.js';
import {
  type Collection,
  type CollectionEditor,
  Kind,
  MAX_COLLECTION_BYTES,
  SCORE_BYTES,
} from '../../../collections/index.js';
import type { CommandName, Request } from '../../../resp/index.js';
import type { CommandSession, Handler } from '../../dispatch/command-node.js';
import { errors, fail, wrongArity } from '../errors.js';
import { commit, editCollection, readCollection, refuseGrowth } from './access.js';
import { findMember, removeMembers, replyCount, scanMembers } from './member-commands.js';
import { reserveMembers } from './reservation.js';
import { isPackedInRedis, scoreArgument } from './scores.js';

const OPTIONS = ['NX', 'XX', 'GT', 'LT', 'CH', 'INCR'];
const [NX, XX, GT, LT, CH, INCR] = OPTIONS.map((_, bit) => 1 << bit);
/** Moving this many members within the largest sorted set takes a few seconds. */
const MAX_PAIRS = 2 ** 17;
const scoreBytes = Block.ofLength(SCORE_BYTES);

export const sortedSetHandlers = {
  zadd: (session, request) => add(session, request, 0),
  zincrby: (session, request) => add(session, request, INCR),
  zrem: (session, request) => removeMembers(session, request, Kind.SORTED_SET, 'zrem'),
  zcard: (session, request) => replyCount(session, request, Kind.SORTED_SET),
  zscan: (session, request) => scanMembers(session, request, Kind.SORTED_SET),
  zrank: (session, request) => replyRank(session, request, false),
  zrevrank: (session, request) => replyRank(session, request, true),

  zscore(session, request) {
    const set = readCollection(session, request, 1, Kind.SORTED_SET);
    if (set !== undefined) replyScore(session, scoreOf(set, request, 2));
  },

  zmscore(session, request) {
    const set = readCollection(session, request, 1, Kind.SORTED_SET);
    if (set === undefined) return;
    session.out.array(request.count - 2);
    for (let i = 2; i < request.count; i++) replyScore(session, scoreOf(set, request, i));
  },
} satisfies Partial<Record<CommandName, Handler>>;

function add(session: CommandSession, request: Request, options: number): undefined {
  const { count } = request;
  let first = 2;
  while (first < count && optionAt(request, first) !== 0) options |= optionAt(request, first++);
  const problem = problemOf(options, count - first);
  if (problem !== undefined) return fail(session, problem);
  if (!admitsPairs(session, request, first)) return;
  const scores = new Array<number>((count - first) / 2);
  for (let i = first; i < count; i += 2) {
    const score = scoreArgument(request, i);
    if (score === undefined) return fail(session, errors.notFloat);
    scores[(i - first) / 2] = score;
  }
  const editor = editCollection(session, request, 1, Kind.SORTED_SET);
  if (editor === undefined) return;
  const mayAddSeveral = scores.length > 1 && (options & XX) === 0;
  if (mayAddSeveral && reserveMembers(session, request, first + 1) === undefined) return;
  let counted = 0;
  let score: number | undefined;
  for (let n = 0, i = first + 1; i < count; n++, i += 2) {
    const record = findMember(editor.collection, request, i);
    const old = record === 0 ? undefined : editor.collection.order.scoreOf(record);
    score = newScore(old, scores[n], options);
    // Only INCR can cause this, and it has a single member, so nothing has changed yet.
    if (Number.isNaN(score)) return fail(session, 'ERR resulting score is not a number (NaN)');
    if (score === undefined || score === old) continue;
    if (!putScore(editor, request, i, record, score)) return refuseGrowth(session, request, 1);
    if (old === undefined || options & CH) counted++;
  }
  if (!commit(session, request, 1, options & INCR ? 'zincr' : 'zadd')) return;
  if (options & INCR) replyScore(session, score);
  else session.out.integer(counted);
}

/** A request can move the same members again and again, so the size of the set does not bound its work. */
function admitsPairs(session: CommandSession, { count, lengths }: Request, first: number): boolean {
  if (session.node.gate === undefined) return true;
  const pairs = (count - first) / 2;
  let bytes = 0;
  for (let i = first; i < count; i++) bytes += lengths[i];
  if (pairs <= MAX_PAIRS && bytes <= MAX_COLLECTION_BYTES) return true;
  fail(
    session,
    `ERR the command has ${pairs} members and ${bytes} bytes, but the limits in a cluster are ${MAX_PAIRS} and ${MAX_COLLECTION_BYTES}. Use several commands.`,
  );
  return false;
}

/** @param record The result of the last look-up, which was for the member at argument `i`. */
function putScore(
  editor: CollectionEditor,
  { block, starts, lengths }: Request,
  i: number,
  record: number,
  score: number,
): boolean {
  scoreBytes.view.setFloat64(0, score, true);
  if (!Object.is(score, -0))
    return editor.putFound(record, block, starts[i], lengths[i], scoreBytes, 0, SCORE_BYTES);
  // This reads other records, so the member must be looked up again.
  if (isPackedInRedis(editor.collection, record === 0 ? 1 : 0, lengths[i]))
    scoreBytes.view.setFloat64(0, 0, true);
  return editor.put(block, starts[i], lengths[i], scoreBytes, 0, SCORE_BYTES);
}

function optionAt(request: Request, i: number): number {
  for (let bit = 0; bit < OPTIONS.length; bit++) if (request.is(i, OPTIONS[bit])) return 1 << bit;
  return 0;
}

/** @param words The number of arguments behind the options. */
function problemOf(options: number, words: number): string | undefined {
  if (words === 0 || words % 2 === 1) return errors.syntax;
  if (options & NX && options & XX) return 'ERR XX and NX options at the same time are not compatible';
  if ((options & GT && options & LT) || (options & NX && options & (GT | LT)))
    return 'ERR GT, LT, and/or NX options at the same time are not compatible';
  return options & INCR && words > 2 ? 'ERR INCR option supports a single increment-element pair' : undefined;
}

/** Returns undefined if an option forbids the change. */
function newScore(old: number | undefined, given: number, options: number): number | undefined {
  if (old === undefined) return options & XX ? undefined : given;
  const score = options & INCR ? old + given : given;
  return options & NX || (options & GT && score <= old) || (options & LT && score >= old) ? undefined : score;
}

function scoreOf(set: Collection, request: Request, i: number): number | undefined {
  const record = findMember(set, request, i);
  return record === 0 ? undefined : set.order.scoreOf(record);
}

function replyScore({ out }: CommandSession, score: number | undefined): void {
  if (score === undefined) out.nil();
  else out.double(score);
}

function replyRank(session: CommandSession, request: Request, isReversed: boolean): undefined {
  const { out } = session;
  const hasScore = request.count === 4 && request.is(3, 'WITHSCORE');
  if (request.count > 3 && !hasScore) return fail(session, wrongArity(isReversed ? 'zrevrank' : 'zrank'));
  const set = readCollection(session, request, 1, Kind.SORTED_SET);
  if (set === undefined) return;
  const record = findMember(set, request, 2);
  if (record === 0) {
    if (hasScore) out.nilArray();
    else out.nil();
    return;
  }
  const rank = set.order.rankOf(record);
  if (hasScore) out.array(2);
  out.integer(isReversed ? set.count - 1 - rank : rank);
  if (hasScore) out.double(set.order.scoreOf(record));
}
