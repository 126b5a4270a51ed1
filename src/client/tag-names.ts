/** The names of tags on the server. Tags and keys share one namespace, so key-names.ts escapes keys that look alike. */
const INFIX = '\0tag:';

/** Pass the prefix of the cache itself, without that of a part, because all parts of a cache share their tags. */
export function tagName(prefix: string, tag: string): string {
  return prefix + INFIX + tag;
}

/** Returns the names of the tags, or `undefined` if there are none, which is what a `Payload` expects. */
export function tagNames(prefix: string, tags: readonly string[]): string[] | undefined {
  return tags.length === 0 ? undefined : tags.map((tag) => tagName(prefix, tag));
}

/** Returns the byte offset at which the cache's prefix ends in the name of a tag, or -1 if it is the name of a key. */
export function tagOffset(name: Uint8Array): number {
  return Buffer.from(name.buffer, name.byteOffset, name.length).indexOf(INFIX);
}

export function isTagName(name: string): boolean {
  return name.includes(INFIX);
}
