/** The commands that read, count and remove ranges of sorted sets. A range of scores is first converted to one of ranks. */
import { Block } from '../../../base/index.js';
import { type Collection, Kind } from '../../../collections/index.js';
import type { CommandName, Request } from '../../../resp/index.js';
import type { CommandSession, Handler } from '../../dispatch/command-node.js';
import type { KeyEventName } from '../../keyspace/keyspace-notifications.js';
import { integerArgument, range, rangeArguments } from '../arguments.js';
import { errors, fail } from '../errors.js';
import { commit, editCollection, readCollection, removeAll } from './access.js';
import { popCount, replyName } from './member-commands.js';
import { boundArgument } from './scores.js';

/** A range jumps between the fragments of a value. A long one is therefore read from a copy, if the value fits here. */
const copy = Block.ofLength(128 * 1024);
/** Copying this much takes about as long as the jumps for one member. */
const COPIED_BYTES_PER_MEMBER = 256;

type By = 'rank' | 'score';

/** `count` members after the `first`, counted from the highest score if `isReversed`. */
interface Ranks {
  first: number;
  count: number;
  readonly isReversed: boolean;
}

export const sortedRangeHandlers = {
  zrange: (session, request) => readRange(session, request),
  zrevrange: (session, request) => readRange(session, request, 'rank', true),
  zrangebyscore: (session, request) => readRange(session, request, 'score', false),
  zrevrangebyscore: (session, request) => readRange(session, request, 'score', true),
  zremrangebyrank: (session, request) => removeRange(session, request, 'rank'),
  zremrangebyscore: (session, request) => removeRange(session, request, 'score'),
  zpopmin: (session, request) => pop(session, request, false),
  zpopmax: (session, request) => pop(session, request, true),

  zcount(session, request) {
    const ranksIn = parseRange(session, request, 'score', false);
    const set = ranksIn && readCollection(session, request, 1, Kind.SORTED_SET);
    if (ranksIn && set) session.out.integer(ranksIn(set).count);
  },
} satisfies Partial<Record<CommandName, Handler>>;

/** Only ZRANGE leaves `by` and `isReversed` to its options. */
function readRange(session: CommandSession, request: Request, by?: By, isReversed?: boolean): undefined {
  let hasScores = false;
  let offset = 0;
  let limit = -1;
  for (let i = 4; i < request.count; i++) {
    if (request.is(i, 'WITHSCORES')) hasScores = true;
    else if (request.is(i, 'LIMIT') && i + 2 < request.count) {
      const skipped = integerArgument(session, request, ++i);
      const most = skipped === undefined ? undefined : integerArgument(session, request, ++i);
      if (skipped === undefined || most === undefined) return;
      [offset, limit] = [skipped, most];
    } else if (isReversed === undefined && request.is(i, 'REV')) isReversed = true;
    else if (by === undefined && request.is(i, 'BYSCORE')) by = 'score';
    else if (by === undefined && request.is(i, 'BYLEX'))
      return fail(session, 'ERR Nuthatch has no lexical ranges, so it does not support BYLEX');
    else return fail(session, errors.syntax);
  }
  if (limit !== -1 && by !== 'score')
    return fail(
      session,
      'ERR syntax error, LIMIT is only supported in combination with either BYSCORE or BYLEX',
    );
  const ranksIn = parseRange(session, request, by ?? 'rank', isReversed ?? false);
  const set = ranksIn && readCollection(session, request, 1, Kind.SORTED_SET);
  if (ranksIn === undefined || set === undefined) return;
  const ranks = ranksIn(set);
  if (by === 'score') {
    const rest = offset < 0 ? 0 : Math.max(0, ranks.count - offset);
    ranks.first += offset;
    ranks.count = limit < 0 ? rest : Math.min(rest, limit);
  }
  if (set.bytes.length <= Math.min(copy.bytes.length, ranks.count * COPIED_BYTES_PER_MEMBER))
    set.bytes.detach(copy);
  replyRanks(session, set, ranks, hasScores, hasScores && session.out.protocol === 3);
}

function removeRange(session: CommandSession, request: Request, by: By): void {
  const ranksIn = parseRange(session, request, by, false);
  const editor = ranksIn && editCollection(session, request, 1, Kind.SORTED_SET);
  if (ranksIn === undefined || editor === undefined) return;
  const ranks = ranksIn(editor.collection);
  removeRanks(session, request, ranks, `zremrangeby${by}`);
  session.out.integer(ranks.count);
}

function pop(session: CommandSession, request: Request, isReversed: boolean): void {
  const count = popCount(session, request);
  if (count === undefined) return;
  const editor = editCollection(session, request, 1, Kind.SORTED_SET);
  if (editor === undefined) return;
  const ranks = { first: 0, count: Math.min(count, editor.collection.count), isReversed };
  // Writing the reply can throw, so it comes first. The members are removed even if the client has been closed.
  replyRanks(session, editor.collection, ranks, true, request.count === 3 && session.out.protocol === 3);
  removeRanks(session, request, ranks, isReversed ? 'zpopmax' : 'zpopmin');
}

/** Reads the arguments 2 and 3, which Redis checks before the key. Returns undefined after an error reply. */
function parseRange(
  session: CommandSession,
  request: Request,
  by: By,
  isReversed: boolean,
): ((set: Collection) => Ranks) | undefined {
  if (by === 'rank') {
    if (!rangeArguments(session, request, 2)) return undefined;
    const { start, end } = range;
    return ({ count }) => {
      const first = start < 0 ? Math.max(0, start + count) : start;
      const last = end < 0 ? end + count : Math.min(end, count - 1);
      return { first, count: Math.max(0, last + 1 - first), isReversed };
    };
  }
  const min = boundArgument(request, isReversed ? 3 : 2);
  const max = boundArgument(request, isReversed ? 2 : 3);
  if (min === undefined || max === undefined) return fail(session, 'ERR min or max is not a float');
  return ({ order, count }) => {
    const from = order.countBelow(min.score, min.isExclusive);
    const to = order.countBelow(max.score, !max.isExclusive);
    return { first: isReversed ? count - to : from, count: Math.max(0, to - from), isReversed };
  };
}

/** Stops after closing a client for which the reply would be too large. */
function replyRanks(
  session: CommandSession,
  set: Collection,
  { first, count, isReversed }: Ranks,
  hasScores: boolean,
  hasPairs: boolean,
): void {
  const { out } = session;
  const { records, order } = set;
  if (session.closed) return;
  out.array(hasScores && !hasPairs ? 2 * count : count);
  const chosen = order.range(first, count, isReversed);
  for (let i = 0; i < count; i++) {
    records.read(chosen[i]);
    if (hasPairs) out.array(2);
    if (!replyName(session, set)) return;
    if (hasScores) out.double(order.scoreOf(chosen[i]));
  }
}

function removeRanks(
  session: CommandSession,
  request: Request,
  { first, count, isReversed }: Ranks,
  event: KeyEventName,
): void {
  const { editor } = session.node.collections;
  if (count === editor.collection.count) {
    removeAll(session, request, event);
    return;
  }
  editor.removeRecords(editor.collection.order.range(first, count, isReversed));
  commit(session, request, 1, event);
}
