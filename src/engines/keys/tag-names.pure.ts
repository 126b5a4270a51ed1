/**
 * The names of tags on the server. Tags and keys share one namespace, so key-names.ts escapes any key that looks like
 * the name of a tag.
 *
 *   PREFIX \0tag: TAG          an ordinary tag
 *   PREFIX \0tag \0tag: TAG    a short-lived tag
 *
 * A prefix cannot contain `\0tag`, so no ordinary tag has a name of the second form. Released libraries still recognize
 * such a name as that of a tag.
 */
import { Block, byteString } from '../../base/index.js';

/** Every name of a tag contains this string. */
export const RESERVED = '\0tag';
/** It follows the name of a key in the mark of a failed load. No key contains it, because key-names.ts doubles the tilde. */
export const FAILURE_SUFFIX = `${RESERVED}~failed`;
const INFIX = '\0tag:';
const SHORT_LIVED_INFIX = RESERVED + INFIX;
/** This starts with a lone surrogate, which the tags of applications must not contain. */
const SHORT_LIVED_MARK = '\udc00\0~';

/**
 * Returns a tag that a cache accepts wherever it accepts an ordinary one, and that differs from all ordinary tags. Use it
 * for tags that are deleted much more often than they are used. On Redis and Valkey, such a delete leaves a key behind for
 * a minute instead of an hour (see docs/internals/decisions/0021-tags-on-redis.md). `tag` can have up to 251 bytes.
 */
export function shortLivedTag(tag: string): string {
  return SHORT_LIVED_MARK + tag;
}

/** Undoes `shortLivedTag`, for checks and messages. Anything else is returned unchanged. */
export function tagText(tag: string): string {
  return typeof tag === 'string' && tag.startsWith(SHORT_LIVED_MARK)
    ? tag.slice(SHORT_LIVED_MARK.length)
    : tag;
}

/** The tags of a value that has none. */
export const NO_TAGS: readonly string[] = [];

/**
 * `prefix` must be the cache's `prefix` option, without the prefix of a part, because a cache and its parts share their
 * tags.
 */
export function tagName(prefix: string, tag: string): string {
  const text = tagText(tag);
  return prefix + (text === tag ? INFIX : SHORT_LIVED_INFIX) + text;
}

/** Returns the names of the tags. For an empty list it returns `undefined`, as a `Payload` expects. */
export function tagNames(prefix: string, tags: readonly string[]): string[] | undefined {
  return tags.length === 0 ? undefined : tags.map((tag) => tagName(prefix, tag));
}

/** Undoes `tagName`. Returns undefined if this is not the name of a tag with that prefix. */
export function tagIn(prefix: string, name: string): string | undefined {
  const ordinary = prefix + INFIX;
  if (name.startsWith(ordinary)) return name.slice(ordinary.length);
  const shortLived = prefix + SHORT_LIVED_INFIX;
  return name.startsWith(shortLived) ? shortLivedTag(name.slice(shortLived.length)) : undefined;
}

/** Returns the tag with this name, as messages show it. */
export function tagTextIn(name: string): string {
  return name.slice(name.indexOf(INFIX) + INFIX.length);
}

/**
 * Returns true if a scan has found the key of a tag or the mark of a failure. `clear` neither deletes nor counts those. The key of a tag
 * records its deletes, which the loads in flight must still see.
 */
export function isReservedKey(key: Uint8Array): boolean {
  if (!key.includes(0)) return false;
  const name = byteString(new Block(key), 0, key.length);
  return isTagName(name) || name.endsWith(FAILURE_SUFFIX);
}

export function isTagName(name: string): boolean {
  return name.includes(INFIX);
}

export function isShortLivedTagName(name: string): boolean {
  return name.startsWith(SHORT_LIVED_INFIX, name.indexOf(RESERVED));
}
