import type { CommandSpec, KeyFlag, KeyRange } from './command-spec.js';
import type { Request } from './request.js';

/** Finds the keys of a request by the key ranges of its command. Reusable: allocates only for more keys than before. */
export class CommandKeys {
  /** Indexes of the arguments that are keys; the first `count` are valid. */
  arguments = new Int32Array(FIRST_KEYS);
  /** Per key: the index of its range in `spec.keys`. */
  ranges = new Uint8Array(FIRST_KEYS);
  count = 0;

  /** Returns the number of keys. 'keys-and-channels' includes shard channels, which a cluster routes like keys. */
  locate(spec: CommandSpec, request: Request, which: 'keys' | 'keys-and-channels' = 'keys'): number {
    this.count = 0;
    const ranges = spec.keys;
    if (ranges === undefined) return 0;
    for (let r = 0; r < ranges.length; r++) {
      const range = ranges[r];
      if (range === undefined || (which === 'keys' && range.flags.includes('not_key'))) continue;
      const last = Math.min(lastArgument(range, request), request.count - 1);
      const first = range.isCounted === true ? range.index + 1 : range.index;
      for (let i = first; i <= last; i += range.step) this.#add(i, r);
    }
    return this.count;
  }

  #add(argument: number, range: number): void {
    if (this.count === this.arguments.length) {
      const arguments_ = new Int32Array(2 * this.count);
      arguments_.set(this.arguments);
      this.arguments = arguments_;
      const ranges = new Uint8Array(2 * this.count);
      ranges.set(this.ranges);
      this.ranges = ranges;
    }
    this.arguments[this.count] = argument;
    this.ranges[this.count++] = range;
  }
}

/** First key, last key and step, as older clients expect them; all 0 unless the keys have fixed positions. */
export function keyBounds(spec: CommandSpec): { first: number; last: number; step: number } {
  const ranges = spec.keys ?? [];
  const [head] = ranges;
  if (head === undefined || head.isCounted === true) return { first: 0, last: 0, step: 0 };
  let first = head.index;
  let last = endOf(head);
  for (const range of ranges) {
    first = Math.min(first, range.index);
    const end = endOf(range);
    last = end < 0 || last < 0 ? Math.min(end, last) : Math.max(end, last);
  }
  return { first, last, step: head.step };
}

/** Returns the flags of a key range in this request. For a few commands, they depend on the options. */
export function keyFlagsIn(request: Request, flags: readonly KeyFlag[]): readonly KeyFlag[] {
  if (!flags.includes('variable_flags')) return flags;
  const has = (from: number, ...words: string[]): boolean => {
    for (let i = from; i < request.count; i++) if (words.some((word) => request.is(i, word))) return true;
    return false;
  };
  if (request.is(0, 'SET')) return has(3, 'GET', 'IFEQ') ? READS_AND_WRITES : OVERWRITES;
  if (request.is(0, 'BITFIELD')) return has(2, 'SET', 'INCRBY') ? READS_AND_WRITES : READS;
  if (request.is(0, 'LEASE.FILL')) return has(4, 'IFSAME') ? READS_AND_WRITES : OVERWRITES;
  // LEASE.GET needs both to take a load lease, which makes other clients wait.
  if (has(2, 'WRITE')) return OVERWRITES;
  return has(2, 'NOLEASE', 'COPY') ? READS : READS_AND_WRITES;
}

const READS: readonly KeyFlag[] = ['RO', 'access'];
const OVERWRITES: readonly KeyFlag[] = ['OW', 'update'];
const READS_AND_WRITES: readonly KeyFlag[] = ['RW', 'access', 'update'];
const FIRST_KEYS = 16;

function endOf(range: KeyRange): number {
  return range.last < 0 ? range.last : range.index + range.last;
}

function lastArgument(range: KeyRange, request: Request): number {
  const { count } = request;
  if (range.isCounted === true) {
    const last = range.index + (request.integer(range.index) ?? 0);
    // The command fails if it has fewer arguments.
    return last < count ? last : range.index;
  }
  return range.last < 0 ? count + range.last : range.index + range.last;
}
