/** Reads strings and changes them in place. */
import type { CommandName, Request } from '../../../resp/index.js';
import { MAX_KEY_BYTES, type Ref } from '../../../store/index.js';
import type { CommandSession, Handler } from '../../dispatch/command-node.js';
import { clampRange, integerArgument, range, rangeArguments, rangeIsBackward } from '../arguments.js';
import { errors, wrongArity } from '../errors.js';
import {
  changed,
  changedPart,
  deletedMissing,
  findKey,
  findString,
  growValue,
  isCollection,
  notify,
  putValue,
  readKey,
  readString,
  refuse,
  replyPart,
  replyValue,
  replyValues,
  valueEquals,
} from './values.js';

export const stringHandlers = {
  /** A collection has no span, so the usual hit saves the separate type check of `readString`. */
  get(session, request) {
    const ref = readKey(session, request, 1);
    if (ref === 0) return session.out.nil();
    const value = session.node.store.valueSpan(ref);
    if (value !== undefined) session.out.bulk(value.block, value.at, value.length);
    else if (isCollection(session, ref)) session.out.error(errors.wrongType);
    else replyValue(session.out, session.node.store, ref);
  },

  getdel(session, request) {
    const store = session.node.store;
    const ref = readString(session, request, 1);
    if (ref === undefined) return;
    if (ref === 0) {
      deletedMissing(session, request, 1);
      session.out.nil();
      return;
    }
    replyValue(session.out, store, ref);
    store.remove(ref);
    changed(session, request, 1);
    notify(session, request, 1, 'del');
  },

  delifeq(session, request) {
    const store = session.node.store;
    const ref = findString(session, request, 1);
    if (ref === undefined) return;
    if (ref === 0 || !valueEquals(store, ref, request.block, request.starts[2], request.lengths[2]))
      return session.out.integer(0);
    store.remove(ref);
    changed(session, request, 1);
    notify(session, request, 1, 'del');
    session.out.integer(1);
  },

  mget(session, request) {
    session.out.array(request.count - 1);
    replyValues(session, request);
  },

  mset(session, request) {
    if (request.count % 2 === 0) session.out.error(wrongArity('mset'));
    else if (setAll(session, request)) session.out.ok();
  },

  msetnx(session, request) {
    if (request.count % 2 === 0) return session.out.error(wrongArity('msetnx'));
    for (let i = 1; i < request.count; i += 2) {
      if (findKey(session, request, i) === 0) continue;
      session.out.integer(0);
      return;
    }
    if (setAll(session, request)) session.out.integer(1);
  },

  strlen(session, request) {
    const ref = readString(session, request, 1);
    if (ref === undefined) return;
    session.out.integer(ref === 0 ? 0 : session.node.store.valueLength(ref));
  },

  getrange: replyRange,
  substr: replyRange,

  append(session, request) {
    const ref = findString(session, request, 1);
    if (ref === undefined) return;
    const end = ref === 0 ? 0 : session.node.store.valueLength(ref);
    writeAt(session, request, ref, end, 2, 'append');
  },

  setrange(session, request) {
    const offset = integerArgument(session, request, 2);
    if (offset === undefined) return;
    if (offset < 0) return session.out.error(errors.offsetOutOfRange);
    const ref = findString(session, request, 1);
    if (ref === undefined) return;
    if (request.lengths[3] > 0) writeAt(session, request, ref, offset, 3, 'setrange');
    else session.out.integer(ref === 0 ? 0 : session.node.store.valueLength(ref));
  },
} satisfies Partial<Record<CommandName, Handler>>;

/** All pairs or, after an error reply, none. */
function setAll(session: CommandSession, request: Request): boolean {
  const { lengths } = request;
  for (let i = 1; i < request.count; i += 2) {
    if (lengths[i] <= MAX_KEY_BYTES) continue;
    refuse(session, request, i);
    return false;
  }
  if (!session.node.store.fitAll(lengths, 1, request.count)) {
    refuse(session, request, 1);
    return false;
  }
  for (let i = 1; i < request.count; i += 2) putValue(session, request, i, i + 1, 0);
  return true;
}

function replyRange(session: CommandSession, request: Request): void {
  if (!rangeArguments(session, request, 2)) return;
  const { out, node } = session;
  const ref = readString(session, request, 1);
  if (ref === undefined) return;
  if (ref === 0 || rangeIsBackward() || !clampRange(node.store.valueLength(ref))) out.bulkText('');
  else replyPart(out, node.store, ref, range.start, range.end - range.start + 1);
}

/** Replies the new length. */
function writeAt(
  session: CommandSession,
  request: Request,
  ref: Ref,
  offset: number,
  i: number,
  event: 'append' | 'setrange',
): void {
  const { out } = session;
  const { store } = session.node;
  const length = request.lengths[i];
  const end = offset + length;
  const fits = ref !== 0 && end <= store.valueLength(ref);
  const grown = fits ? ref : growValue(session, request, ref, end, errors.stringTooLong);
  if (grown === 0) return;
  store.writeValue(grown, offset, request.block, request.starts[i], length);
  changedPart(session, request, ref, grown, offset, length);
  notify(session, request, 1, event);
  out.integer(store.valueLength(grown));
}
