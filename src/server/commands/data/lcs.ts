/**
 * LCS: the longest common subsequence of two strings.
 *
 * In the classic table, L[i][j] is the length of the LCS of the first i and j bytes. Along a row it rises by 0 or 1, so a
 * row is kept as one bit per cell, and 32 cells are computed at once (the bit-vector algorithm of Crochemore et al.). The
 * same bits are enough to walk back. That takes 1/32 of the memory of Redis, and finds the same one of several longest
 * subsequences. Takes O(n * m) time, limited as in Redis: 134 million cells.
 */
import type { Block } from '../../../base/index.js';
import type { CommandName, ReplyWriter, Request } from '../../../resp/index.js';
import { MAX_VALUE_BYTES } from '../../../store/index.js';
import type { CommandSession, Handler } from '../../dispatch/command-node.js';
import { TimeLimit } from '../../dispatch/time-limit.js';
import { integerArgument } from '../arguments.js';
import { errors, fail } from '../errors.js';
import { copyOfValue, isCollection, lengthOfValue, readKey } from './values.js';

export const lcsHandlers = {
  lcs(session, request) {
    const { out } = session;
    // Removing an expired key later would move the other.
    const areCollections = [1, 2].map((i) => isCollection(session, readKey(session, request, i)));
    if (areCollections.includes(true)) return out.error(errors.lcsNotStrings);
    const options = parse(session, request);
    if (options === undefined) return;
    const cells = (lengthOfValue(session, request, 1) + 1) * (lengthOfValue(session, request, 2) + 1);
    if (cells * 4 > MAX_VALUE_BYTES) return out.error(errors.lcsTooLarge);
    // A single call is fast enough, but a transaction may have many.
    const limit = new TimeLimit(session);
    if (limit.isReachedAfter(cells))
      return out.error(limit.error('LCS', 'Send it outside of the transaction.'));
    const a = copyOfValue(session, request, 1);
    const b = copyOfValue(session, request, 2);
    if (options.length) out.integer(buildTable(a, b, undefined));
    else reply(out, a, b, options);
  },
} satisfies Partial<Record<CommandName, Handler>>;

interface Options {
  readonly length: boolean;
  readonly indexes: boolean;
  readonly minMatchLength: number;
  readonly withMatchLength: boolean;
}

function parse(session: CommandSession, request: Request): Options | undefined {
  const options = { length: false, indexes: false, minMatchLength: 0, withMatchLength: false };
  for (let i = 3; i < request.count; i++) {
    if (request.is(i, 'IDX')) options.indexes = true;
    else if (request.is(i, 'LEN')) options.length = true;
    else if (request.is(i, 'WITHMATCHLEN')) options.withMatchLength = true;
    else if (request.is(i, 'MINMATCHLEN') && i + 1 < request.count) {
      const length = integerArgument(session, request, ++i);
      if (length === undefined) return undefined;
      options.minMatchLength = length;
    } else return fail(session, errors.syntax);
  }
  if (options.length && options.indexes) return fail(session, errors.lcsLengthAndIndexes);
  return options;
}

/** Returns the length of the LCS. Sets the bit in `steps` of each cell that is larger than the cell to its left. */
function buildTable(a: Block, b: Block, steps: Uint32Array | undefined): number {
  const columns = b.bytes.length;
  const words = Math.ceil(columns / 32);
  const masks = matchMasks(a, b, words);
  // A bit is 0 where the row rises. The bits after the last column stay 1.
  const row = new Int32Array(words).fill(-1);
  let length = 0;
  for (let i = 0; i < a.bytes.length && words > 0; i++) {
    const mask = masks[a.bytes[i]];
    let carry = 0;
    for (let word = 0; word < words; word++) {
      const bits = row[word];
      const matches = bits & mask[word];
      const sum = (bits + matches + carry) | 0;
      carry = (matches | (bits & ~sum)) >>> 31;
      row[word] = sum | (bits & ~matches);
    }
    length += carry;
    if (steps !== undefined) keepRow(row, steps, i * columns);
  }
  return length;
}

/** For each byte that occurs in `a`, one bit per byte of `b`, which is set where they are equal. */
function matchMasks(a: Block, b: Block, words: number): Int32Array[] {
  const masks: Int32Array[] = new Array(256);
  for (let i = 0; i < a.bytes.length; i++) masks[a.bytes[i]] ??= new Int32Array(words);
  for (let j = 0; j < b.bytes.length; j++) {
    const mask = masks[b.bytes[j]];
    if (mask !== undefined) mask[j >>> 5] |= 1 << (j & 31);
  }
  return masks;
}

/** Rows are packed without gaps, so that a narrow table takes no more memory than a wide one. */
function keepRow(row: Int32Array, steps: Uint32Array, firstCell: number): void {
  const at = firstCell >>> 5;
  const shift = firstCell & 31;
  for (let word = 0; word < row.length; word++) {
    steps[at + word] |= ~row[word] << shift;
    if (shift > 0) steps[at + word + 1] |= ~row[word] >>> (32 - shift);
  }
}

function reply(out: ReplyWriter, a: Block, b: Block, options: Options): void {
  const columns = b.bytes.length;
  const steps = new Uint32Array(((a.bytes.length * columns) >>> 5) + 2);
  const length = buildTable(a, b, steps);
  const result = options.indexes ? undefined : new Uint8Array(length);
  /** Triples from the last range to the first: start in a, start in b, length. */
  const ranges: number[] = [];
  let matched = 0;
  let run = 0;
  let i = a.bytes.length;
  let j = columns;
  while (i > 0 && j > 0) {
    if (a.bytes[i - 1] === b.bytes[j - 1]) {
      i--;
      j--;
      run++;
      matched++;
      if (result !== undefined) result[length - matched] = a.bytes[i];
      continue;
    }
    if (run > 0 && run >= options.minMatchLength) ranges.push(i, j, run);
    run = 0;
    const cell = (i - 1) * columns + j - 1;
    if (((steps[cell >>> 5] >>> (cell & 31)) & 1) === 1) i--;
    else j--;
  }
  if (run > 0 && run >= options.minMatchLength) ranges.push(i, j, run);
  if (result !== undefined) replyBytes(out, result);
  else replyRanges(out, ranges, length, options.withMatchLength);
}

function replyBytes(out: ReplyWriter, bytes: Uint8Array): void {
  const at = out.bulkHeader(bytes.length);
  out.block.bytes.set(bytes, at);
  out.advance(bytes.length);
  out.crlf();
}

function replyRanges(
  out: ReplyWriter,
  ranges: readonly number[],
  length: number,
  withMatchLength: boolean,
): void {
  out.map(2);
  out.bulkText('matches');
  out.array(ranges.length / 3);
  for (let i = 0; i < ranges.length; i += 3) {
    const [inA, inB, run] = ranges.slice(i, i + 3);
    out.array(withMatchLength ? 3 : 2);
    replyPair(out, inA, inA + run - 1);
    replyPair(out, inB, inB + run - 1);
    if (withMatchLength) out.integer(run);
  }
  out.bulkText('len');
  out.integer(length);
}

function replyPair(out: ReplyWriter, start: number, end: number): void {
  out.array(2);
  out.integer(start);
  out.integer(end);
}
