/** V8 copies shorter parts of a text. Longer ones refer to it. */
const SHORTEST_SLICE = 13;

/**
 * A text that can be kept without keeping a longer one in memory, as V8 does for a slice of it. A copy is flat: as the key
 * of a Map, a slice doubles the time of a lookup.
 */
export function ownText(text: string): string {
  return text.length < SHORTEST_SLICE ? text : [text.slice(0, 1), text.slice(1)].join('');
}
