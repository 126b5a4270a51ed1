/**
 * Tags: all entries with a tag can be deleted or made stale at once, in constant time.
 *
 * A tag is an entry of its own, of type TAG. Its value is its state:
 *
 *   GENERATION   8 random bytes   new ones when a deleted tag is used again
 *   EXPIRIES     uint32           how often the tag was expired
 *   EXPIRED_AT   8 float64        when it was expired, the last 8 times, in ms since the epoch
 *
 * A tagged entry has TAGGED in its LOAD. Behind its value it has the states of its tags as they were when it was stored:
 *
 *   [value][length of the name: uint16][name][GENERATION][EXPIRIES] ... [bytes behind the value: uint16]
 *
 *   the tag is missing, or of another generation   the entry is gone
 *   the tag was expired since                      the entry is stale from the first time on
 *   more than 8 times                              it is gone, since that time is not known any more
 *
 * A tag that is evicted takes its entries with it. This is rare, because each use of an entry also counts as a use of
 * its tags.
 *
 * A tag expires some time after the last entry that was stored with it, so unused tags do not fill the store. Released
 * nodes do not extend a tag's lifetime. If one of them has stored an entry, its tag can expire first, which has the same
 * effect as an eviction.
 *
 * Reads compare the states only after a change of a tag: current-entries.ts.
 */
import { Block, copyBytes, equalBytes, type KeyHash, type RandomSource } from '../base/index.js';
import { ATTRIBUTED, LARGE, type Ref, TAG, TYPE_MASK, TYPE_SHIFT } from './layout.js';
import type { LiveEntries } from './live-entries.js';

/** A bit in the field LOAD. */
export const TAGGED = 1 << 30;

export const MAX_TAGS = 500;
export const MAX_TAG_BYTES = 512;

const EXPIRIES = 8;
const EXPIRED_AT = 12;
const KEPT_EXPIRIES = 8;
const TIME_BYTES = 8;
export const STATE_BYTES = EXPIRED_AT + KEPT_EXPIRIES * TIME_BYTES;
/** What an entry has of the state. */
const KEPT_BYTES = EXPIRED_AT;
const LENGTH_BYTES = 2;
/** A tag takes this much room behind a value, in addition to its name. */
export const BYTES_PER_TAG = LENGTH_BYTES + KEPT_BYTES;
/** The room for all tags of a value. Released nodes refuse more from another node, so raising this would break a rolling upgrade. */
export const MAX_TAGS_BYTES = 32 * (MAX_TAG_BYTES + BYTES_PER_TAG);
const MAX_STATES_BYTES = MAX_TAGS_BYTES + LENGTH_BYTES;
const NO_HASHES: readonly number[] = [];
/** A tag outlives an entry by this time plus half of the entry's lifetime, so that it rarely has to be extended. */
const MARGIN_MS = 10_000;

/** What `Store.keepTag` has done. It is refused if the name belongs to a value, or if there is no room. */
export type TagOutcome = 'unchanged' | 'created' | 'extended' | 'refused';

export class EntryTags {
  readonly #live: LiveEntries;
  readonly #hash: KeyHash;
  readonly #random: RandomSource;
  readonly #state = Block.ofLength(STATE_BYTES);
  readonly #states = Block.ofLength(MAX_STATES_BYTES);
  /** The tags of the entry that was compared last. */
  readonly #found: Ref[] = [];
  /** The result of `isGone`, for `expiredAt` right after it. */
  readonly #checked = { ref: 0, version: 0, expiredAt: 0 };

  constructor(live: LiveEntries, hash: KeyHash, random: RandomSource) {
    this.#live = live;
    this.#hash = hash;
    this.#random = random;
  }

  newState(): Block {
    const state = Block.ofLength(STATE_BYTES);
    state.view.setUint32(0, this.#random.uint32());
    state.view.setUint32(4, this.#random.uint32());
    return state;
  }

  /** Returns the expiry that a tag gets for an entry with this expiry. For both, 0 means never. */
  expiryFor(expiry: number): number {
    const later = expiry + Math.ceil(Math.max(0, expiry - this.#live.now) / 2) + MARGIN_MS;
    return expiry !== 0 && Number.isSafeInteger(later) ? later : 0;
  }

  /** The next state of a tag that is expired now. */
  expired(tag: Ref): Block {
    this.#readState(tag);
    const state = new Block(this.#state.bytes.slice());
    const expiries = state.view.getUint32(EXPIRIES);
    state.view.setUint32(EXPIRIES, expiries + 1);
    state.view.setFloat64(timeAt(expiries), this.#live.now);
    return state;
  }

  /** What an entry with these tags has behind its value. A tag without an entry counts as changed at once. */
  statesOf(inner: number, tags: readonly Block[]): Block {
    let length = LENGTH_BYTES;
    for (const { bytes } of tags) length += bytes.length + BYTES_PER_TAG;
    const states = Block.ofLength(length);
    let at = 0;
    for (const name of tags) {
      const nameLength = name.bytes.length;
      states.view.setUint16(at, nameLength);
      copyBytes(states, at + LENGTH_BYTES, name, 0, nameLength);
      at += LENGTH_BYTES + nameLength;
      const tag = this.#find(inner, name, 0, nameLength);
      if (tag !== 0) {
        this.#live.entries.touch(tag);
        this.#readState(tag, KEPT_BYTES);
        copyBytes(states, at, this.#state, 0, KEPT_BYTES);
      }
      at += KEPT_BYTES;
    }
    states.view.setUint16(at, length);
    return states;
  }

  isTagged(ref: Ref): boolean {
    return (this.#live.state(ref) & ATTRIBUTED) !== 0 && (this.#live.load(ref) & TAGGED) !== 0;
  }

  /** The bytes behind the value of an entry. */
  statesBytes(ref: Ref): number {
    const known = this.#live.current.statesBytes(ref);
    if (known > 0 || !this.isTagged(ref)) return known;
    const { arena, bodies } = this.#live.entries;
    const end = bodies.keyLength(ref) + bodies.valueLength(ref);
    if ((this.#live.state(ref) & LARGE) === 0)
      return arena.blockOf(ref).view.getUint16(bodies.startOf(ref) + end - LENGTH_BYTES);
    bodies.read(ref, end - LENGTH_BYTES, LENGTH_BYTES, this.#states, 0);
    return this.#states.view.getUint16(0);
  }

  /** Whether the entry was deleted by a tag. */
  isGone(ref: Ref): boolean {
    const { current } = this.#live;
    if (current.useTags(ref) || !this.isTagged(ref)) return false;
    const checked = this.#checked;
    checked.expiredAt = this.#compareTags(ref);
    if (checked.expiredAt === 0) current.add(ref, this.statesBytes(ref), this.#found);
    checked.ref = ref;
    checked.version = this.#live.version;
    return checked.expiredAt < 0;
  }

  /** Since when the entry is stale because of a tag; 0: it is not. */
  expiredAt(ref: Ref): number {
    if (this.#live.current.statesBytes(ref) > 0 || !this.isTagged(ref)) return 0;
    const { ref: last, version, expiredAt } = this.#checked;
    const isCurrent = last === ref && version === this.#live.version;
    return Math.max(0, isCurrent ? expiredAt : this.#compareTags(ref));
  }

  /** Like `expiredAt`, but returns -1 if the entry is gone, and does not count as a use of the tags. */
  peekExpiredAt(ref: Ref): number {
    return this.#compareTags(ref, false);
  }

  /** Returns half of a tag's generation, and how often the tag has been expired. */
  stateOf(tag: Ref): { generation: number; expiries: number } {
    this.#readState(tag, KEPT_BYTES);
    const { view } = this.#state;
    return { generation: view.getUint32(0), expiries: view.getUint32(EXPIRIES) };
  }

  /** Returns copies of the names of a tagged entry's tags. */
  namesOf(ref: Ref): Block[] {
    return splitTags(this.#states, 0, this.#readStates(ref)).tags;
  }

  /** Visits the names of the tags of a tagged entry. The block is void after the visit. */
  visit(ref: Ref, visit: (block: Block, at: number, length: number) => void): void {
    const states = this.#states;
    const end = this.#readStates(ref) - LENGTH_BYTES;
    for (let at = 0; at < end; ) {
      const length = states.view.getUint16(at);
      visit(states, at + LENGTH_BYTES, length);
      at += LENGTH_BYTES + length + KEPT_BYTES;
    }
  }

  /** Returns the hashes of the entry's tags. */
  hashesOf(ref: Ref): readonly number[] {
    if (!this.isTagged(ref)) return NO_HASHES;
    const inner = this.#live.databaseOf(ref);
    const hashes: number[] = [];
    this.visit(ref, (block, at, length) => hashes.push(this.#hash.hash(block, at, length, inner)));
    return hashes;
  }

  /** -1: the entry is gone. */
  #compareTags(ref: Ref, isUse = true): number {
    const inner = this.#live.databaseOf(ref);
    let expiredAt = 0;
    this.#found.length = 0;
    const end = this.#readStates(ref) - LENGTH_BYTES;
    for (let at = 0; at < end; ) {
      const { view } = this.#states;
      const length = view.getUint16(at);
      const tag = this.#find(inner, this.#states, at + LENGTH_BYTES, length);
      if (tag === 0) return -1;
      if (isUse) this.#live.entries.touch(tag);
      this.#found.push(tag);
      this.#readState(tag, KEPT_BYTES);
      at += LENGTH_BYTES + length;
      if (!equalBytes(this.#states, at, this.#state, 0, EXPIRIES)) return -1;
      const known = view.getUint32(at + EXPIRIES);
      const expiries = this.#state.view.getUint32(EXPIRIES) - known;
      if (expiries > KEPT_EXPIRIES) return -1;
      if (expiries > 0) {
        this.#readState(tag);
        const tagExpiredAt = this.#state.view.getFloat64(timeAt(known));
        expiredAt = expiredAt === 0 ? tagExpiredAt : Math.min(expiredAt, tagExpiredAt);
      }
      at += KEPT_BYTES;
    }
    return expiredAt;
  }

  #find(inner: number, name: Block, at: number, length: number): Ref {
    const ref = this.#live.peek(this.#hash.hash(name, at, length, inner), inner, name, at, length);
    if (ref === 0) return 0;
    return (this.#live.state(ref) & TYPE_MASK) >>> TYPE_SHIFT === TAG ? ref : 0;
  }

  #readState(tag: Ref, length = STATE_BYTES): void {
    const { bodies } = this.#live.entries;
    bodies.read(tag, bodies.keyLength(tag), length, this.#state, 0);
  }

  /** Returns their length. */
  #readStates(ref: Ref): number {
    const length = this.statesBytes(ref);
    const { bodies } = this.#live.entries;
    const end = bodies.keyLength(ref) + bodies.valueLength(ref);
    bodies.read(ref, end - length, length, this.#states, 0);
    return length;
  }
}

/** Whether the value of a tagged entry that another node has sent ends with well-formed states of its tags. */
export function endsWithTagStates({ view }: Block, valueAt: number, valueLength: number): boolean {
  if (valueLength < LENGTH_BYTES) return false;
  const end = valueAt + valueLength - LENGTH_BYTES;
  const length = view.getUint16(end);
  if (length > Math.min(valueLength, MAX_STATES_BYTES)) return false;
  let at = end + LENGTH_BYTES - length;
  while (at < end) at += LENGTH_BYTES + view.getUint16(at) + KEPT_BYTES;
  return at === end;
}

/** Splits the well-formed value of a tagged entry into copies of the names of its tags, and its length without them. */
export function splitTags(
  block: Block,
  valueAt: number,
  valueLength: number,
): { tags: Block[]; length: number } {
  const end = valueAt + valueLength - LENGTH_BYTES;
  const length = valueLength - block.view.getUint16(end);
  const tags: Block[] = [];
  for (let at = valueAt + length; at < end; ) {
    const tag = Block.ofLength(block.view.getUint16(at));
    copyBytes(tag, 0, block, at + LENGTH_BYTES, tag.bytes.length);
    tags.push(tag);
    at += LENGTH_BYTES + tag.bytes.length + KEPT_BYTES;
  }
  return { tags, length };
}

/** Where the state has the time of this expiry, counted from 0. */
function timeAt(expiry: number): number {
  return EXPIRED_AT + (expiry % KEPT_EXPIRIES) * TIME_BYTES;
}
