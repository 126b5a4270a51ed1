/** Replies of any shape, for commands that are rarely called. */
import type { ReplyWriter } from '../../resp/index.js';

export type ReplyValue =
  | string
  | number
  | null
  | readonly ReplyValue[]
  | ReadonlySet<string>
  | ReadonlyMap<string | number, ReplyValue>
  | { readonly [name: string]: ReplyValue };

/** Writes strings as bulks, numbers as integers, and objects as maps. */
export function reply(out: ReplyWriter, value: ReplyValue): void {
  if (typeof value === 'string') out.bulkText(value);
  else if (typeof value === 'number') out.integer(value);
  else if (value === null) out.nil();
  else if (isArray(value) || value instanceof Set) {
    const items: readonly ReplyValue[] = [...value];
    if (value instanceof Set) out.set(items.length);
    else out.array(items.length);
    for (const item of items) reply(out, item);
  } else {
    const entries: readonly (readonly [string | number, ReplyValue])[] =
      value instanceof Map ? [...value] : Object.entries(value);
    out.map(entries.length);
    for (const entry of entries) for (const item of entry) reply(out, item);
  }
}

function isArray(value: ReplyValue): value is readonly ReplyValue[] {
  return Array.isArray(value);
}
