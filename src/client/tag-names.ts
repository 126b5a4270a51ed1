/** The name of a tag at the server. Tags and keys share one namespace there, so key-names.ts escapes similar keys. */
const INFIX = '\0tag:';

/** `prefix`: of the cache, not of its parts, which share tags. */
export function tagName(prefix: string, tag: string): string {
  return prefix + INFIX + tag;
}

/** Undefined for no tags, as in a `Payload`. */
export function tagNames(prefix: string, tags: readonly string[]): string[] | undefined {
  return tags.length === 0 ? undefined : tags.map((tag) => tagName(prefix, tag));
}

/** Where the part of a tag's name begins that follows the prefix of its cache; -1 for the name of a key. */
export function tagOffset(name: Uint8Array): number {
  return Buffer.from(name.buffer, name.byteOffset, name.length).indexOf(INFIX);
}

export function isTagName(name: string): boolean {
  return name.includes(INFIX);
}
