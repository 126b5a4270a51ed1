/**
 * The names of tags on the server. Tags and keys share one namespace, so key-names.ts escapes any key that looks like
 * the name of a tag.
 */
const INFIX = '\0tag:';

/**
 * `prefix` must be the cache's `prefix` option, without the prefix of a part, because a cache and its parts share their
 * tags.
 */
export function tagName(prefix: string, tag: string): string {
  return prefix + INFIX + tag;
}

/** Returns the names of the tags. For an empty list it returns `undefined`, as a `Payload` expects. */
export function tagNames(prefix: string, tags: readonly string[]): string[] | undefined {
  return tags.length === 0 ? undefined : tags.map((tag) => tagName(prefix, tag));
}

/**
 * The name of a tag begins with the cache's prefix. This function returns the length of that prefix in bytes, or -1 if
 * `name` belongs to a key.
 */
export function tagOffset(name: Uint8Array): number {
  return Buffer.from(name.buffer, name.byteOffset, name.length).indexOf(INFIX);
}

export function isTagName(name: string): boolean {
  return name.includes(INFIX);
}
