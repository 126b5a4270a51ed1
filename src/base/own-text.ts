/** From this length on, a substring in V8 is a slice: it refers to the whole string. */
const SHORTEST_SLICE = 13;

/**
 * Returns the text as a flat string. A slice would keep its whole parent string in memory, and is slow as the key of a Map.
 */
export function ownText(text: string): string {
  return text.length < SHORTEST_SLICE ? text : [text.slice(0, 1), text.slice(1)].join('');
}
