import { byteString, writeByteString } from '../../../base/index.js';
import { type CollectionEditor, Kind } from '../../../collections/index.js';
import { type CommandName, parseBigInteger, type Request } from '../../../resp/index.js';
import type { CommandSession, Handler } from '../../dispatch/command-node.js';
import { MAX_DECIMAL_LENGTH, MAX_INT64, MIN_INT64 } from '../data/decimal.js';
import {
  addFloat80,
  float80Zero,
  formatFloat80,
  MAX_FLOAT80_TEXT_LENGTH,
  parseFloat80,
} from '../data/float80.js';
import { scratch } from '../data/values.js';
import { errors, fail, wrongArity } from '../errors.js';
import { commit, editCollection, readCollection, refuseGrowth } from './access.js';
import {
  findMember,
  putMembers,
  removeMembers,
  replyCount,
  replyFieldValue,
  replyIsMember,
  replyName,
  scanMembers,
} from './member-commands.js';

export const hashHandlers = {
  hset(session, request) {
    const added = setFields(session, request, 'hset');
    if (added !== undefined) session.out.integer(added);
  },

  hmset(session, request) {
    if (setFields(session, request, 'hmset') !== undefined) session.out.ok();
  },

  hsetnx(session, request) {
    const editor = editCollection(session, request, 1, Kind.HASH);
    if (editor === undefined) return;
    if (findMember(editor.collection, request, 2) !== 0) {
      commit(session, request, 1, 'hset');
      session.out.integer(0);
    } else if (putMembers(session, request, editor) !== undefined) session.out.integer(1);
  },

  hget(session, request) {
    const hash = readCollection(session, request, 1, Kind.HASH);
    if (hash === undefined) return;
    const { bytes, records } = hash;
    if (findMember(hash, request, 2) === 0) session.out.nil();
    else session.out.bulk(bytes.span(records.valueAt, records.valueLength), bytes.at, records.valueLength);
  },

  hmget(session, request) {
    const { out } = session;
    const hash = readCollection(session, request, 1, Kind.HASH);
    if (hash === undefined) return;
    out.array(request.count - 2);
    for (let i = 2; i < request.count; i++) {
      if (findMember(hash, request, i) === 0) out.nil();
      else if (!replyFieldValue(session, hash)) return;
    }
  },

  hstrlen(session, request) {
    const hash = readCollection(session, request, 1, Kind.HASH);
    if (hash !== undefined)
      session.out.integer(findMember(hash, request, 2) === 0 ? 0 : hash.records.valueLength);
  },

  hgetall: (session, request) => replyAll(session, request, 'both'),
  hkeys: (session, request) => replyAll(session, request, 'names'),
  hvals: (session, request) => replyAll(session, request, 'values'),
  hdel: (session, request) => removeMembers(session, request, Kind.HASH, 'hdel'),
  hexists: (session, request) => replyIsMember(session, request, Kind.HASH),
  hlen: (session, request) => replyCount(session, request, Kind.HASH),
  hscan: (session, request) => scanMembers(session, request, Kind.HASH),
  httl: replyLifetimes,
  hpttl: replyLifetimes,

  hincrby(session, request) {
    const by = request.bigInteger(3);
    if (by === undefined) return fail(session, errors.notInteger);
    const editor = editCollection(session, request, 1, Kind.HASH);
    if (editor === undefined) return;
    const length = copyNumber(editor, request, MAX_DECIMAL_LENGTH);
    const value = length === undefined ? 0n : parseBigInteger(scratch, 0, length);
    if (value === undefined) return fail(session, 'ERR hash value is not an integer');
    const sum = value + by;
    if (sum > MAX_INT64 || sum < MIN_INT64) return fail(session, errors.incrementOverflow);
    if (putNumber(session, request, String(sum), 'hincrby')) session.out.bigInteger(sum);
  },

  hincrbyfloat(session, request) {
    const by = parseFloat80(request.text(3));
    if (by === undefined) return fail(session, errors.notFloat);
    if (!by.finite) return fail(session, 'ERR value is NaN or Infinity');
    const editor = editCollection(session, request, 1, Kind.HASH);
    if (editor === undefined) return;
    const length = copyNumber(editor, request, MAX_FLOAT80_TEXT_LENGTH);
    const value = length === undefined ? float80Zero : parseFloat80(byteString(scratch, 0, length));
    if (value === undefined) return fail(session, 'ERR hash value is not a float');
    const sum = addFloat80(value, by);
    if (sum === undefined) return fail(session, errors.incrementNotFinite);
    const text = formatFloat80(sum);
    if (putNumber(session, request, text, 'hincrbyfloat')) session.out.bulkText(text);
  },
} satisfies Partial<Record<CommandName, Handler>>;

function setFields(session: CommandSession, request: Request, command: string): number | undefined {
  if (request.count % 2 === 1) return fail(session, wrongArity(command));
  const editor = editCollection(session, request, 1, Kind.HASH);
  return editor && putMembers(session, request, editor);
}

function replyAll(session: CommandSession, request: Request, what: 'names' | 'values' | 'both'): void {
  const { out } = session;
  const hash = readCollection(session, request, 1, Kind.HASH);
  if (hash === undefined) return;
  if (what === 'both') out.map(hash.count);
  else out.array(hash.count);
  hash.every(
    () =>
      (what === 'values' || replyName(session, hash)) && (what === 'names' || replyFieldValue(session, hash)),
  );
}

/** Fields cannot expire, but key browsers ask for their lifetimes. */
function replyLifetimes(session: CommandSession, request: Request): undefined {
  const hash = readCollection(session, request, 1, Kind.HASH);
  if (hash === undefined) return;
  if (!request.is(2, 'FIELDS'))
    return fail(session, 'ERR Mandatory argument FIELDS is missing or not at the right position');
  const count = request.integer(3) ?? 0;
  if (count < 1) return fail(session, 'ERR Number of fields must be a positive integer');
  if (count !== request.count - 4)
    return fail(session, 'ERR The `numfields` parameter must match the number of arguments');
  session.out.array(count);
  for (let i = 4; i < request.count; i++) session.out.integer(findMember(hash, request, i) === 0 ? -2 : -1);
}

/**
 * Copies the value of the field to `scratch`, and returns its length, or undefined if the field is missing. A longer value
 * than `maxLength` is cut behind its first excess byte, so that it still does not parse.
 */
function copyNumber(
  { collection }: CollectionEditor,
  request: Request,
  maxLength: number,
): number | undefined {
  if (findMember(collection, request, 2) === 0) return undefined;
  const length = Math.min(collection.records.valueLength, maxLength + 1);
  collection.bytes.read(collection.records.valueAt, length, scratch, 0);
  return length;
}

function putNumber(
  session: CommandSession,
  request: Request,
  text: string,
  event: 'hincrby' | 'hincrbyfloat',
): boolean {
  writeByteString(scratch, 0, text);
  if (
    session.node.collections.editor.put(
      request.block,
      request.starts[2],
      request.lengths[2],
      scratch,
      0,
      text.length,
    )
  )
    return commit(session, request, 1, event);
  refuseGrowth(session, request, 1);
  return false;
}
