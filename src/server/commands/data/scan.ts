/**
 * SCAN and KEYS. The store returns each key that stays exactly once. The size and the time of a page of SCAN are
 * limited, so that one client cannot block the others. KEYS is limited only in a cluster: see time-limit.ts.
 */
import { type CommandName, type GlobPattern, MAX_TEXT_BYTES, type Request } from '../../../resp/index.js';
import { MOST_LOADED, type Ref } from '../../../store/index.js';
import type { CommandSession, Handler } from '../../dispatch/command-node.js';
import { TimeLimit } from '../../dispatch/time-limit.js';
import { integerArgument, patternArgument } from '../arguments.js';
import { errors, fail } from '../errors.js';
import { typeName } from './keys.js';
import { isListed, replyKeys, scratch } from './values.js';

const DEFAULT_COUNT = 10;
/** About 10 ms of work. */
const MAX_COUNT = 50_000;
/** Only very long keys or patterns make a page take this long. */
export const MAX_PAGE_MS = 250;
/** Most buckets may belong to other databases. */
const BUCKETS_PER_KEY = 10;
/** `$0\r\n\r\n` */
const MIN_BULK_BYTES = 6;
const UINT64_DIGITS = 20;
const MAX_UINT64 = 2n ** 64n - 1n;

export const scanHandlers = {
  scan(session, request) {
    const cursor = cursorArgument(request, 1);
    if (cursor === undefined) return session.out.error(errors.invalidCursor);
    const options = scanOptions(session, request, 2, 'TYPE');
    if (options === undefined) return;
    const { out, node } = session;
    const keys = new KeyList(session, new TimeLimit(session, MAX_PAGE_MS), options.pattern, options.type);
    const goesOn = (): boolean => keys.looked < options.count && !keys.mustStop;
    let next = cursor;
    let left = options.count * BUCKETS_PER_KEY;
    do {
      const buckets = Math.min(left, MOST_LOADED, options.count);
      next = node.store.scanMany(session.db, next, buckets, keys.visit, goesOn);
      left -= buckets;
    } while (next !== 0 && left > 0 && goesOn());
    if (!keys.isAdmitted()) return;
    out.array(2);
    out.bulkText(String(next));
    keys.reply();
  },

  keys(session, request) {
    const pattern = patternArgument(session, request, 1);
    if (pattern === undefined) return;
    const limit = new TimeLimit(session);
    const keys = new KeyList(session, limit, pattern, undefined);
    const goesOn = (): boolean => !keys.mustStop;
    let cursor = 0;
    do cursor = session.node.store.scanMany(session.db, cursor, MOST_LOADED, keys.visit, goesOn);
    while (cursor !== 0 && goesOn());
    if (!keys.isAdmitted()) return;
    if (cursor === 0) keys.reply();
    else session.out.error(limit.error('KEYS', 'Use SCAN instead.'));
  },
} satisfies Partial<Record<CommandName, Handler>>;

/** Collects the matching keys of a scan. The store must not change until they are written. */
class KeyList {
  looked = 0;
  readonly #session: CommandSession;
  readonly #limit: TimeLimit;
  readonly #pattern: GlobPattern | undefined;
  readonly #type: string | undefined;
  readonly #found: Ref[] = [];
  #replyBytes = 0;
  #isLate = false;

  constructor(
    session: CommandSession,
    limit: TimeLimit,
    pattern: GlobPattern | undefined,
    type: string | undefined,
  ) {
    this.#session = session;
    this.#limit = limit;
    this.#pattern = pattern?.isAll ? undefined : pattern;
    this.#type = type;
  }

  readonly visit = (ref: Ref): void => {
    this.looked++;
    const { store } = this.#session.node;
    const length = store.keyLength(ref);
    this.#isLate = this.#limit.isReachedAfter(length);
    if (this.#type !== undefined && typeName(this.#session, ref) !== this.#type) return;
    if (this.#pattern !== undefined) {
      const key = store.keySpan(ref);
      if (key === undefined) store.copyKey(ref, scratch, 0);
      if (!this.#pattern.matches(key?.block ?? scratch, key?.at ?? 0, length)) return;
    }
    if (!isListed(this.#session, ref)) return;
    this.#found.push(ref);
    this.#replyBytes += MIN_BULK_BYTES + length;
  };

  get mustStop(): boolean {
    return this.#isLate || !this.isAdmitted();
  }

  /** Returns false after closing a client for which the reply would be too large. */
  isAdmitted(): boolean {
    return this.#session.node.limits.admitsReply(this.#session, this.#replyBytes);
  }

  reply(): void {
    replyKeys(this.#session, this.#found);
  }
}

interface Options {
  readonly count: number;
  readonly pattern: GlobPattern | undefined;
  readonly type: string | undefined;
  readonly hasValues: boolean;
}

/** Reads COUNT and MATCH from the argument `from` on, and the option that only this command has. */
export function scanOptions(
  session: CommandSession,
  request: Request,
  from: number,
  own: 'TYPE' | 'NOVALUES' | undefined,
): Options | undefined {
  let count = DEFAULT_COUNT;
  let pattern: GlobPattern | undefined;
  let type: string | undefined;
  let hasValues = true;
  for (let i = from; i < request.count; i += 2) {
    const hasValue = i + 1 < request.count;
    if (hasValue && request.is(i, 'COUNT')) {
      const given = integerArgument(session, request, i + 1);
      if (given === undefined) return undefined;
      if (given < 1) return fail(session, errors.syntax);
      count = Math.min(given, MAX_COUNT);
    } else if (hasValue && request.is(i, 'MATCH')) {
      pattern = patternArgument(session, request, i + 1);
      if (pattern === undefined) return undefined;
    } else if (hasValue && own === 'TYPE' && request.is(i, own)) {
      type = request.text(i + 1).toLowerCase();
    } else if (own === 'NOVALUES' && request.is(i, own)) {
      hasValues = false;
      i--;
    } else return fail(session, errors.syntax);
  }
  return { count, pattern, type, hasValues };
}

/** As strtoul does, since some clients begin with "" or "+0". Only the lowest `bits` are used. */
export function cursorArgument(request: Request, i: number, bits = 32): number | undefined {
  const plain = request.integer(i);
  if (plain !== undefined && plain >= 0) return plain % 2 ** bits;
  if (request.lengths[i] > MAX_TEXT_BYTES) return undefined;
  const match = /^([+-]?)(\d*)$/.exec(request.text(i));
  if (!match || (match[1] !== '' && match[2] === '')) return undefined;
  const digits = match[2].replace(/^0+/, '');
  if (digits.length > UINT64_DIGITS) return undefined;
  const value = BigInt(digits);
  if (value > MAX_UINT64) return undefined;
  return Number(BigInt.asUintN(bits, match[1] === '-' ? -value : value));
}
