/**
 * The last writes of a shard, for replicas that were away for a moment. They have consecutive offsets. If they take
 * too much memory the oldest are dropped, but not the newest one, nor those after `keptBehind` while they fit into
 * `maxExtraBytes`.
 */
import { assert } from '../../base/index.js';

export class Backlog<W> {
  /** How far unsent writes may exceed `maxBytes`, not counting the largest one. Beyond that, their replica needs a full sync. */
  maxExtraBytes = Number.POSITIVE_INFINITY;
  #maxBytes: number;
  readonly #memoryOf: (write: W) => number;
  readonly #dropped: (write: W) => void;
  /** The array is trimmed from time to time; before `#start` it is empty. */
  #writes: (W | undefined)[] = [];
  #start = 0;
  #bytes = 0;
  /** The largest write since the backlog was last within `maxBytes`. */
  #largestBytes = 0;
  #last: number;
  #keptBehind = Number.POSITIVE_INFINITY;

  /** `last`: the offset before the first write to come. */
  constructor(
    last: number,
    maxBytes: number,
    memoryOf: (write: W) => number,
    dropped: (write: W) => void = () => {},
  ) {
    this.#last = last;
    this.#maxBytes = maxBytes;
    this.#memoryOf = memoryOf;
    this.#dropped = dropped;
  }

  get last(): number {
    return this.#last;
  }

  get count(): number {
    return this.#writes.length - this.#start;
  }

  get bytes(): number {
    return this.#bytes;
  }

  /** An estimate: as if all writes were of one size. */
  bytesBehind(offset: number): number {
    return this.count === 0 ? 0 : (this.#bytes * (this.#last - offset)) / this.count;
  }

  /** The oldest writes are dropped when there are more bytes. */
  get maxBytes(): number {
    return this.#maxBytes;
  }

  set maxBytes(bytes: number) {
    this.#maxBytes = bytes;
    this.#drop();
  }

  /** Writes after this offset are kept, since a connected replica has not been sent them yet. */
  set keptBehind(offset: number) {
    this.#keptBehind = offset;
    this.#drop();
  }

  add(write: W): number {
    const bytes = this.#memoryOf(write);
    this.#largestBytes = this.#bytes > this.#maxBytes ? Math.max(this.#largestBytes, bytes) : bytes;
    this.#writes.push(write);
    this.#bytes += bytes;
    this.#last++;
    this.#drop();
    return this.#last;
  }

  /** Drops all writes. The next one follows this offset. */
  restart(last: number): void {
    this.#writes = [];
    this.#start = 0;
    this.#bytes = 0;
    this.#last = last;
  }

  /** Whether all writes after this offset are here. */
  reaches(offset: number): boolean {
    return offset <= this.#last && this.#last - offset <= this.#writes.length - this.#start;
  }

  /** `reaches(offset - 1)` must be true. */
  at(offset: number): W {
    const place = this.#writes.length - 1 - (this.#last - offset);
    assert(offset <= this.#last && place >= this.#start, 'the backlog has that write');
    return this.#writes[place] as W;
  }

  #keepsOldest(): boolean {
    const isUnsent = this.#last - this.count >= this.#keptBehind;
    return isUnsent && this.#bytes - this.#largestBytes <= this.#maxBytes + this.maxExtraBytes;
  }

  #drop(): void {
    while (this.#bytes > this.#maxBytes && this.#start < this.#writes.length - 1 && !this.#keepsOldest()) {
      const write = this.#writes[this.#start] as W;
      this.#writes[this.#start++] = undefined;
      this.#bytes -= this.#memoryOf(write);
      this.#dropped(write);
    }
    if (this.#start > 1024 && this.#start * 2 > this.#writes.length) {
      this.#writes = this.#writes.slice(this.#start);
      this.#start = 0;
    }
  }
}
