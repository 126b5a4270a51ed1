/** The commands on single members of sorted sets. Those on ranges are in sorted-ranges.ts. */
import { Block } from '../../../base/index.js';
import { type Collection, Kind, SCORE_BYTES } from '../../../collections/index.js';
import type { CommandName, Request } from '../../../resp/index.js';
import type { CommandSession, Handler } from '../../dispatch/command-node.js';
import { errors } from '../errors.js';
import { fail } from '../reply.js';
import { admitsArguments, commit, editCollection, readCollection, refuseGrowth } from './access.js';
import { findMember, removeMembers, replyCount, scanMembers } from './member-commands.js';
import { scoreArgument } from './scores.js';

const OPTIONS = ['NX', 'XX', 'GT', 'LT', 'CH', 'INCR'];
const [NX, XX, GT, LT, CH, INCR] = OPTIONS.map((_, bit) => 1 << bit);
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
  const { block, starts, lengths, count } = request;
  let first = 2;
  while (first < count && optionAt(request, first) !== 0) options |= optionAt(request, first++);
  const problem = problemOf(options, count - first);
  if (problem !== undefined) return fail(session, problem);
  if (!admitsArguments(session, request)) return;
  const scores: number[] = [];
  for (let i = first; i < count; i += 2) {
    const score = scoreArgument(request, i);
    if (score === undefined) return fail(session, errors.notFloat);
    scores.push(score);
  }
  const editor = editCollection(session, request, 1, Kind.SORTED_SET);
  if (editor === undefined) return;
  if (scores.length > 1 && (options & XX) === 0) {
    for (let i = first + 1; i < count; i += 2) editor.plan(block, starts[i], lengths[i], SCORE_BYTES);
    if (!editor.reserve()) return refuseGrowth(session);
  }
  let counted = 0;
  let score: number | undefined;
  for (let n = 0, i = first + 1; i < count; n++, i += 2) {
    const old = scoreOf(editor.collection, request, i);
    score = newScore(old, scores[n], options);
    // Only INCR can cause this, and it has a single member, so nothing has changed yet.
    if (Number.isNaN(score)) return fail(session, 'ERR resulting score is not a number (NaN)');
    if (score === undefined || score === old) continue;
    // Redis stores -0 as 0, except in large sorted sets.
    scoreBytes.view.setFloat64(0, score === 0 ? 0 : score, true);
    if (!editor.put(block, starts[i], lengths[i], scoreBytes, 0, SCORE_BYTES)) return refuseGrowth(session);
    if (old === undefined || options & CH) counted++;
  }
  if (!commit(session, request, 1, options & INCR ? 'zincr' : 'zadd')) return;
  if (options & INCR) replyScore(session, score);
  else session.out.integer(counted);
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

function replyRank(session: CommandSession, request: Request, isReversed: boolean): void {
  const set = readCollection(session, request, 1, Kind.SORTED_SET);
  if (set === undefined) return;
  const record = findMember(set, request, 2);
  if (record === 0) session.out.nil();
  else session.out.integer(isReversed ? set.count - 1 - set.order.rankOf(record) : set.order.rankOf(record));
}
