/**
 * Recognizes the first lines of values whose tags are known to be unchanged, by their bytes: a line is parsed again only
 * after a tag has changed.
 *
 *   line       \0nh1 - 0 0 0 c ["shop:\u0000tag:red","Xy3.1",2]\n       of tag-format.ts
 *   #lines     [length: uint32][line] [length][line] ...
 *   #places    hash of a line ──> where it stands in #lines
 *
 * The server does not see these uses of a tag, and would evict its key before the values. So all lines are forgotten
 * every TOUCH_MS, and the next use of a tag that the server has not seen for a while is reported.
 */
import { Block, copyBytes, equalBytes } from '../../../../base/index.js';
import { latin1Text } from '../../../connection/string-decoders.js';
import type { SeenTags } from './seen-tags.js';
import { MAGIC, readTagHeader, TAGS_HEAD, tagsEnd } from './tag-format.js';

/** For some 30,000 lines. When it is full, it is emptied. */
const MAX_BYTES = 2 * 1024 * 1024;
const WORD_BYTES = 4;
const TOUCH_MS = 5_000;

export class CurrentHeaders {
  readonly #seen: SeenTags;
  readonly #places = new Map<number, number>();
  #lines: Block | undefined;
  #bytes = 0;
  /** `ended` of the tags when the first line was added. */
  #ended = 0;
  readonly #onIdle: (tag: string) => void;
  #periodEndMs = Number.NEGATIVE_INFINITY;

  constructor(seen: SeenTags, onIdle: (tag: string) => void) {
    this.#onIdle = onIdle;
    this.#seen = seen;
  }

  /** Where the line ends that begins at `at`; `at` if it is no such line. */
  endOf(block: Block, at: number, end: number, nowMs: number): number {
    // Another program's value may be long, and in one line.
    if (end - at <= TAGS_HEAD.length || block.view.getInt32(at, true) !== MAGIC) return at;
    if (nowMs >= this.#periodEndMs) this.#beginPeriod(nowMs);
    if (this.#ended !== this.#seen.ended) this.#clear();
    const hash = hashOf(block, at, end);
    const place = this.#places.get(hash);
    if (place !== undefined) {
      const lines = this.#lines as Block;
      const length = lines.view.getUint32(place);
      if (length <= end - at && equalBytes(lines, place + WORD_BYTES, block, at, length)) return at + length;
    }
    const lineEnd = tagsEnd(block.bytes, at, end);
    if (lineEnd === at) return at;
    const tags = readTagHeader(latin1Text(block.bytes, at + TAGS_HEAD.length, lineEnd));
    if (!tags.every((tag) => this.#seen.isCurrent(tag))) return at;
    for (const { tag } of tags) if (this.#seen.takeIdle(tag)) this.#onIdle(tag);
    this.#add(hash, block, at, lineEnd - at);
    return lineEnd;
  }

  #add(hash: number, block: Block, at: number, length: number): void {
    const bytes = WORD_BYTES + length;
    if (bytes > MAX_BYTES) return;
    if (this.#bytes + bytes > MAX_BYTES) this.#clear();
    this.#lines ??= Block.ofLength(MAX_BYTES);
    this.#lines.view.setUint32(this.#bytes, length);
    copyBytes(this.#lines, this.#bytes + WORD_BYTES, block, at, length);
    this.#places.set(hash, this.#bytes);
    this.#bytes += bytes;
  }

  #beginPeriod(nowMs: number): void {
    this.#periodEndMs = nowMs + TOUCH_MS;
    this.#clear();
  }

  #clear(): void {
    this.#places.clear();
    this.#bytes = 0;
    this.#ended = this.#seen.ended;
  }
}

/** Of the line without its last word, which has at most how often the last tag was expired. */
function hashOf({ view }: Block, at: number, end: number): number {
  let hash = 0;
  for (let i = at + TAGS_HEAD.length; i <= end - WORD_BYTES; i += WORD_BYTES) {
    const word = view.getInt32(i, true);
    if (hasNewline(word)) break;
    hash = (Math.imul(hash, 31) + word) | 0;
  }
  return hash;
}

/** Whether one of the four bytes is 0x0a. Source: Bit Twiddling Hacks, "Determine if a word has a zero byte". */
function hasNewline(word: number): boolean {
  const zeros = word ^ 0x0a0a0a0a;
  return ((zeros - 0x01010101) & ~zeros & 0x80808080) !== 0;
}
