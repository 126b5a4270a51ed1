/**
 * Remembers the tag headers whose tags are known to be unchanged. A hit can then be validated by comparing bytes, and a
 * header has to be parsed again only after one of its tags has changed. A tag header is the first line of a value (see
 * tag-format.ts).
 *
 *   a line     \0nh1 - 0 0 0 c ["shop:\u0000tag:red","Xy3.1",2]\n
 *   #lines     [length: uint32][line] [length][line] ...
 *   #places    hash of a line ──> its offset in #lines
 *   #hashes    name of a tag ──> the hashes of the lines that have it
 *
 * A hit that is validated here does not read the tag's key. The server would therefore consider that key idle, and
 * evict it before the values. To prevent that, this cache is cleared every TOUCH_MS. When a tag header is parsed again,
 * `onIdle` is called for each tag whose key has not been read recently.
 */
import { Block, copyBytes, equalBytes } from '../../../../base/index.js';
import { latin1String } from '../../../connection/string-decoders.js';
import type { SeenTags } from './seen-tags.js';
import { MAGIC, readTagHeader, type StoredTag, TAGS_HEAD, tagsEnd } from './tag-format.js';

/** The buffer size, which is enough for about 30,000 tag headers. When the buffer is full, it is emptied. */
const MAX_BYTES = 2 * 1024 * 1024;
const WORD_BYTES = 4;
const TOUCH_MS = 5_000;

export class TagHeaderCache {
  readonly #seen: SeenTags;
  readonly #places = new Map<number, number>();
  readonly #hashes = new Map<string, number[]>();
  #lines: Block | undefined;
  #bytes = 0;
  readonly #onIdle: (tag: string) => void;
  #periodEndMs = Number.NEGATIVE_INFINITY;

  constructor(seen: SeenTags, onIdle: (tag: string) => void) {
    this.#onIdle = onIdle;
    this.#seen = seen;
    seen.onEnded = (tag) => (tag === undefined ? this.#clear() : this.#forget(tag));
  }

  /**
   * Checks whether the line that starts at `at` is a tag header whose tags are unchanged. Returns the end of the line
   * if so, and `at` otherwise.
   */
  endOf(block: Block, at: number, end: number, nowMs: number): number {
    // This check avoids hashing another program's value, which may be one very long line.
    if (end - at <= TAGS_HEAD.length || block.view.getInt32(at, true) !== MAGIC) return at;
    if (nowMs >= this.#periodEndMs) this.#beginPeriod(nowMs);
    const hash = hashOf(block, at, end);
    const place = this.#places.get(hash);
    if (place !== undefined) {
      const lines = this.#lines as Block;
      const length = lines.view.getUint32(place);
      if (length <= end - at && equalBytes(lines, place + WORD_BYTES, block, at, length)) return at + length;
    }
    const lineEnd = tagsEnd(block.bytes, at, end);
    if (lineEnd === at) return at;
    const tags = readTagHeader(latin1String(block.bytes, at + TAGS_HEAD.length, lineEnd));
    if (!tags.every((tag) => this.#seen.isCurrent(tag))) return at;
    for (const { tag } of tags) if (this.#seen.takeIdle(tag)) this.#onIdle(tag);
    this.#add(hash, block, at, lineEnd - at, tags);
    return lineEnd;
  }

  #add(hash: number, block: Block, at: number, length: number, tags: readonly StoredTag[]): void {
    const bytes = WORD_BYTES + length;
    if (bytes > MAX_BYTES) return;
    if (this.#bytes + bytes > MAX_BYTES) this.#clear();
    this.#lines ??= Block.ofLength(MAX_BYTES);
    this.#lines.view.setUint32(this.#bytes, length);
    copyBytes(this.#lines, this.#bytes + WORD_BYTES, block, at, length);
    this.#places.set(hash, this.#bytes);
    this.#bytes += bytes;
    for (const { tag } of tags) {
      const hashes = this.#hashes.get(tag);
      if (hashes === undefined) this.#hashes.set(tag, [hash]);
      else hashes.push(hash);
    }
  }

  #forget(tag: string): void {
    for (const hash of this.#hashes.get(tag) ?? []) this.#places.delete(hash);
    this.#hashes.delete(tag);
  }

  #beginPeriod(nowMs: number): void {
    this.#periodEndMs = nowMs + TOUCH_MS;
    this.#clear();
  }

  #clear(): void {
    this.#places.clear();
    this.#hashes.clear();
    this.#bytes = 0;
  }
}

/**
 * Hashes a line four bytes at a time. The last few bytes are skipped, which is harmless because they hold at most the
 * expiry count of the last tag.
 */
function hashOf({ view }: Block, at: number, end: number): number {
  let hash = 0;
  for (let i = at + TAGS_HEAD.length; i <= end - WORD_BYTES; i += WORD_BYTES) {
    const word = view.getInt32(i, true);
    if (hasNewline(word)) break;
    hash = (Math.imul(hash, 31) + word) | 0;
  }
  return hash;
}

/** Returns true if any of the four bytes is 0x0a. See Bit Twiddling Hacks, "Determine if a word has a zero byte". */
function hasNewline(word: number): boolean {
  const zeros = word ^ 0x0a0a0a0a;
  return ((zeros - 0x01010101) & ~zeros & 0x80808080) !== 0;
}
