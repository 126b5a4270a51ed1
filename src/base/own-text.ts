/** V8 copies shorter parts of a text. Longer ones refer to it. */
const SHORTEST_SLICE = 13;

/**
 * A text that is to be kept, in memory of its own. V8 keeps a whole long text in memory while a part of it is used. The
 * copy is flat: as the key of a Map, a slice doubles the time of a lookup.
 */
export function ownText(text: string): string {
  return text.length < SHORTEST_SLICE ? text : [text.slice(0, 1), text.slice(1)].join('');
}
