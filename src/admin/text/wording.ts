/** Formats addresses, numbers and lists for the sentences of the cluster commands. */
import { addressText, type HostPort } from '../../base/index.js';
import type { SlotSpan } from '../../topology/index.js';

/** A list in a sentence names at most this many items. */
const MAX_LISTED = 8;

export function addressOf({ host, port }: HostPort): string {
  return addressText(host, port);
}

/** Sorts 10.0.0.9 before 10.0.0.10. */
export function compareAddresses(a: string, b: string): number {
  return a.localeCompare(b, 'en', { numeric: true });
}

/** Returns "a", "a and b" or "a, b and c". A long list ends with "and 5 more". */
export function listed(items: readonly (string | number)[]): string {
  const named =
    items.length > MAX_LISTED
      ? [...items.slice(0, MAX_LISTED - 1), `${items.length - MAX_LISTED + 1} more`]
      : items;
  return named.length < 2 ? named.join('') : `${named.slice(0, -1).join(', ')} and ${named.at(-1)}`;
}

/** Returns "shard 4" or "shards 4 and 5". */
export function shardsNamed(ids: readonly number[]): string {
  return `${ids.length === 1 ? 'shard' : 'shards'} ${listed(ids)}`;
}

/** Returns "Shard 4 is" or "Shards 4 and 5 are", or the same with other forms of a verb. */
export function shardsAre(ids: readonly number[], singular = 'is', plural = 'are'): string {
  return `S${shardsNamed(ids).slice(1)} ${ids.length === 1 ? singular : plural}`;
}

export function slotsCounted(count: number): string {
  return `${count.toLocaleString('en-US')} ${count === 1 ? 'slot' : 'slots'}`;
}

export function rangesText(ranges: readonly SlotSpan[]): string {
  return ranges.map(({ first, last }) => (first === last ? String(first) : `${first}-${last}`)).join(' ');
}

export function counted(count: number, noun: string): string {
  return `${count} ${noun}${count === 1 ? '' : 's'}`;
}
