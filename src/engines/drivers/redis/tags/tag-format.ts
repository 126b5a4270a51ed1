/**
 * The format in which tags are stored on Redis and Valkey. Each tag has a key that holds its state. A value with tags
 * starts with a tag header, which records the state of each tag at the start of the load. The usual content follows.
 *
 *   tag      \0nh1 - 0 0 0 c Xy3.1 1764041158000 2 1764041150000 1764041158000\n
 *                            |     |             | the times of the last MAX_EXPIRIES expiries
 *                            |     |             how often the tag has been expired
 *                            |     the time of the last change, or 0 if there has been none
 *                            the generation, which changes whenever the tag is deleted
 *   value    \0nh1 - 0 0 0 c ["shop:\u0000tag:red","Xy3.1",2]\n\0nh1 v 1764041158000 42\n{"name":"Ada"}
 *
 * A generation that a change has created ends with `~` and the microseconds within the millisecond of that change, if the
 * server lets scripts read its clock. Released libraries add no such suffix, and treat it as a part of the generation.
 *
 * In a cluster, a loaded value also records the history of each tag's server (see ../history/history.ts). The stamp is a part of
 * the count, in a way that leaves the number unchanged for released libraries: "0eSTAMP", or "2.0000000000000000STAMP".
 *
 * A read compares the tag header with the current states:
 * - If a tag is missing or has another generation, the value counts as deleted.
 * - If a tag has been expired after the header was written, the value is stale. It became stale at the first such
 *   expiry.
 * - If the tag has been expired in that period more than MAX_EXPIRIES times, the value counts as deleted, because the
 *   time of the first expiry is no longer known.
 *
 * Versions of this library that do not support tags read a tag header as "no entry", and load the value again.
 */

import { STAMP_DIGITS } from '../lua/history.js';

/** The marker at the start of a tag's state. A value that has tags starts with the same marker. */
export const TAGS_HEAD = '\0nh1 - 0 0 0 c ';
/** The first four bytes of every header, "\0nh1", as a little-endian integer. */
export const MAGIC = 0x31686e00;
export const MAX_EXPIRIES = 8;
export const US_PER_MS = 1_000;
/** The digits that follow these are lost when a positive integer is parsed. */
const NO_FRACTION = '.0000000000000000';
const NEWLINE = 0x0a;
/** The character '['. */
const TAG_LIST = 0x5b;

export interface TagState {
  readonly generation: string;
  /** The time of the last change on the server's clock, or 0 if the tag has never changed. */
  readonly changedMs: number;
  readonly expiries: number;
  readonly expiredMs: readonly number[];
  /** In a cluster, the `id` of the history of the tag's server, or '?' if it is unknown. */
  readonly historyId?: string;
}

/** The state of a tag as it is recorded in the tag header of a value. */
export interface StoredTag {
  readonly tag: string;
  readonly generation: string;
  readonly expiries: number;
  readonly stamp?: string | undefined;
}

/** Parses the content of a tag's key. Returns undefined if the key is missing or was written by another program. */
export function readTagState(text: string | null): TagState | undefined {
  if (text === null || !text.startsWith(TAGS_HEAD)) return undefined;
  const [generation, changedMs, expiries, ...expiredMs] = text.slice(TAGS_HEAD.length, -1).split(' ');
  if (expiries === undefined) return undefined;
  return {
    generation,
    changedMs: Number(changedMs),
    expiries: Number(expiries),
    expiredMs: expiredMs.map(Number),
  };
}

/** Returns the latest time at which the last change of a tag can have happened, in microseconds on the server's clock. */
export function latestChangeUs({ generation, changedMs, expiries }: TagState): number {
  const micros = expiries === 0 ? /~(\d+)$/.exec(generation)?.[1] : undefined;
  return changedMs * US_PER_MS + Number(micros ?? US_PER_MS - 1);
}

/**
 * Returns the part of a tag header between TAGS_HEAD and the newline. It consists of ASCII characters without spaces,
 * because it is also sent in error replies.
 */
export function writeTagHeader(tags: readonly StoredTag[]): string {
  const items = tags.flatMap(({ tag, generation, expiries, stamp }) => [
    tag,
    generation,
    stamp === undefined ? expiries : `${expiries}${expiries === 0 ? 'e' : NO_FRACTION}${stamp}`,
  ]);
  return JSON.stringify(items).replace(/[^!-~]/g, escaped);
}

export function readTagHeader(text: string): StoredTag[] {
  const items: (string | number)[] = JSON.parse(text);
  const tags: StoredTag[] = [];
  for (let at = 0; at < items.length; at += 3) {
    const count = items[at + 2];
    const stored = { tag: String(items[at]), generation: String(items[at + 1]), expiries: Number(count) };
    tags.push(typeof count === 'string' ? { ...stored, stamp: count.slice(-STAMP_DIGITS) } : stored);
  }
  return tags;
}

/** Returns the end of a value's tag header, or `at` if the value has none. */
export function tagsEnd(bytes: Uint8Array, at: number, end: number): number {
  for (let i = 0; i < TAGS_HEAD.length; i++) if (bytes[at + i] !== TAGS_HEAD.charCodeAt(i)) return at;
  const first = at + TAGS_HEAD.length;
  const newline = bytes.indexOf(NEWLINE, first);
  return bytes[first] !== TAG_LIST || newline < 0 || newline >= end ? at : newline + 1;
}

/**
 * Returns how long a value has been stale. The value became stale when the tag was first expired after the value's tag
 * header was written. Returns undefined if the value counts as deleted. `nowMs` is a time on the server's clock.
 */
export function staleForMs({ expiries }: StoredTag, state: TagState, nowMs: number): number | undefined {
  const firstMs = state.expiredMs.at(expiries - state.expiries);
  return firstMs === undefined ? undefined : Math.max(0, nowMs - firstMs);
}

function escaped(character: string): string {
  return `\\u${character.charCodeAt(0).toString(16).padStart(4, '0')}`;
}
