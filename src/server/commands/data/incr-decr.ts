/** Counters: exact 64-bit integers, and decimal numbers (float80.ts). Below 2^53 no string or BigInt is created. */
import { byteString, writeByteString } from '../../../base/index.js';
import { type CommandName, parseBigInteger, parseInteger, type Request } from '../../../resp/index.js';
import type { Ref } from '../../../store/index.js';
import type { CommandSession, Handler } from '../../dispatch/command-node.js';
import { errors, fail } from '../errors.js';
import { MAX_DECIMAL_LENGTH, MAX_INT64, MIN_INT64, writeDecimal } from './decimal.js';
import { addFloat80, float80Zero, formatFloat80, MAX_FLOAT80_TEXT_LENGTH, parseFloat80 } from './float80.js';
import { changed, findString, notify, putBytes, refuse, scratch } from './values.js';

export const numberHandlers = {
  incr: (session, request) => increment(session, request, 1),
  decr: (session, request) => increment(session, request, -1),

  incrby(session, request) {
    const by = request.integer(2) ?? request.bigInteger(2);
    if (by === undefined) session.out.error(errors.notInteger);
    else increment(session, request, by);
  },

  decrby(session, request) {
    const by = request.integer(2) ?? request.bigInteger(2);
    if (by === undefined) session.out.error(errors.notInteger);
    else if (by === MIN_INT64) session.out.error(errors.decrementOverflow);
    else increment(session, request, -by);
  },

  incrbyfloat(session, request) {
    const ref = findString(session, request, 1);
    if (ref === undefined) return;
    const length = ref === 0 ? 0 : session.node.store.valueLength(ref);
    if (length > MAX_FLOAT80_TEXT_LENGTH) return session.out.error(errors.notFloat);
    if (ref !== 0) session.node.store.copyValue(ref, 0, length, scratch, 0);
    const value = ref === 0 ? float80Zero : parseFloat80(byteString(scratch, 0, length));
    const by = parseFloat80(request.text(2));
    if (value === undefined || by === undefined) return session.out.error(errors.notFloat);
    const sum = addFloat80(value, by);
    if (sum === undefined) return session.out.error(errors.incrementNotFinite);
    const text = formatFloat80(sum);
    writeByteString(scratch, 0, text);
    if (replace(session, request, ref, text.length, 'incrbyfloat')) session.out.bulkText(text);
  },
} satisfies Partial<Record<CommandName, Handler>>;

function increment(session: CommandSession, request: Request, by: number | bigint): undefined {
  const { out, node } = session;
  const ref = findString(session, request, 1);
  if (ref === undefined) return;
  const length = ref === 0 ? 0 : node.store.valueLength(ref);
  if (length > MAX_DECIMAL_LENGTH) return fail(session, errors.notInteger);
  if (ref !== 0) node.store.copyValue(ref, 0, length, scratch, 0);
  const value = ref === 0 ? 0 : parseInteger(scratch, 0, length);
  if (value === undefined || typeof by === 'bigint') {
    incrementBig(session, request, ref, value ?? parseBigInteger(scratch, 0, length), by);
    return;
  }
  const sum = value + by;
  if (!Number.isSafeInteger(sum)) incrementBig(session, request, ref, value, by);
  else if (replace(session, request, ref, writeDecimal(scratch, 0, sum))) out.integer(sum);
}

function incrementBig(
  session: CommandSession,
  request: Request,
  ref: Ref,
  value: number | bigint | undefined,
  by: number | bigint,
): undefined {
  const { out } = session;
  if (value === undefined) return fail(session, errors.notInteger);
  const sum = BigInt(value) + BigInt(by);
  if (sum > MAX_INT64 || sum < MIN_INT64) return fail(session, errors.incrementOverflow);
  const text = sum.toString();
  writeByteString(scratch, 0, text);
  if (replace(session, request, ref, text.length)) out.bigInteger(sum);
}

/** Stores the first bytes of `scratch`. All else about the entry stays as it is. */
function replace(
  session: CommandSession,
  request: Request,
  ref: Ref,
  length: number,
  event: 'incrby' | 'incrbyfloat' = 'incrby',
): boolean {
  const { store } = session.node;
  let isStored: boolean;
  if (ref === 0) {
    isStored = putBytes(session, request, 1, scratch, 0, length, 0);
  } else {
    const to = store.valueLength(ref) === length ? ref : store.resizeValue(ref, length);
    isStored = to !== 0;
    if (isStored) store.writeValue(to, 0, scratch, 0, length);
  }
  if (!isStored) {
    refuse(session, request, 1);
    return false;
  }
  changed(session, request, 1);
  notify(session, request, 1, event);
  return true;
}
