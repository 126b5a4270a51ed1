/**
 * What Redis and Valkey servers store about tags. Each tag has a key with its name, which contains its state. A value
 * with tags begins with a tag header, the states that its tags had when its load began. Its usual content follows:
 *
 *   tag      \0nh1 - 0 0 0 c Xy3.1 1764041158000 2 1764041150000 1764041158000\n
 *                            |     |             | when it was expired, the last MAX_EXPIRIES times
 *                            |     |             how often it was expired
 *                            |     last change; 0: none since it is in use
 *                            generation: another one after each deletion
 *   value    \0nh1 - 0 0 0 c ["shop:\u0000tag:red","Xy3.1",2]\n\0nh1 v 1764041158000 42\n{"name":"Ada"}
 *
 *   the tag is missing, or of another generation   the value is gone
 *   the tag was expired since                      the value is stale from the first time on
 *   more than MAX_EXPIRIES times                   it is gone, since that time is not known any more
 *
 * Versions of this library without tags read such a first line as "no entry", and load the value again.
 */

/** What the keys of tags, and values with tags, begin with. */
export const TAGS_HEAD = '\0nh1 - 0 0 0 c ';
/** The first word of this and of all other headers, little endian: "\0nh1". */
export const MAGIC = 0x31686e00;
export const MAX_EXPIRIES = 8;
const NEWLINE = 0x0a;
/** [ */
const TAG_LIST = 0x5b;

export interface TagState {
  readonly generation: string;
  /** On the server's clock, in ms; 0: never. */
  readonly changedMs: number;
  readonly expiries: number;
  readonly expiredMs: readonly number[];
}

/** The state of a tag as a value contains it. */
export interface StoredTag {
  readonly tag: string;
  readonly generation: string;
  readonly expiries: number;
}

/** Undefined: the key is missing, or another program has written it. */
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

/** The part between TAGS_HEAD and the newline: ASCII without blanks, since it is also sent in error replies. */
export function writeTagHeader(tags: readonly StoredTag[]): string {
  const items = tags.flatMap(({ tag, generation, expiries }) => [tag, generation, expiries]);
  return JSON.stringify(items).replace(/[^!-~]/g, escaped);
}

export function readTagHeader(text: string): StoredTag[] {
  const items: (string | number)[] = JSON.parse(text);
  const tags: StoredTag[] = [];
  for (let at = 0; at < items.length; at += 3)
    tags.push({ tag: String(items[at]), generation: String(items[at + 1]), expiries: Number(items[at + 2]) });
  return tags;
}

/** Where the first line of a value ends, if it contains tags; otherwise `at`. */
export function tagsEnd(bytes: Uint8Array, at: number, end: number): number {
  for (let i = 0; i < TAGS_HEAD.length; i++) if (bytes[at + i] !== TAGS_HEAD.charCodeAt(i)) return at;
  const first = at + TAGS_HEAD.length;
  const newline = bytes.indexOf(NEWLINE, first);
  return bytes[first] !== TAG_LIST || newline < 0 || newline >= end ? at : newline + 1;
}

/** Ms since the first expiry after `stored`; undefined: the value is gone. `nowMs`: on the server's clock. */
export function staleForMs({ expiries }: StoredTag, state: TagState, nowMs: number): number | undefined {
  const firstMs = state.expiredMs.at(expiries - state.expiries);
  return firstMs === undefined ? undefined : Math.max(0, nowMs - firstMs);
}

function escaped(character: string): string {
  return `\\u${character.charCodeAt(0).toString(16).padStart(4, '0')}`;
}
