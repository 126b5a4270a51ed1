/**
 * Formats the output of `nuthatch hotkeys`:
 *
 *   reads/s  writes/s   bytes/s  share  key
 *     12.3k         0    1.2 MB  23.5%  "product:7"  hot
 */
import { readableBytes, readableCount, readableShare } from '../../base/index.js';
import { shownReply } from '../call/reply-text.js';
import { type Paint, wrapped } from '../terminal/text-style.js';
import type { HotKeyRates, HotKeysView } from './read-hot-keys.js';

const MIN_KEY_COLUMNS = 20;

/** What helps a node that is busy with the reads or the writes of one key. */
export const remedies: Readonly<Record<string, string>> = {
  reads: 'Add replicas, or turn on the near cache in your clients',
  writes: 'Split it into several keys, or write it less often',
};

/** @param shortens If true, long keys are abbreviated so that each row is narrower than `columns`. */
export function hotKeysText(view: HotKeysView, columns: number, paint: Paint, shortens = false): string {
  const { keys, operations, busy, silent } = view;
  const lines = [
    keys.length === 0
      ? `No hot keys were found (${readableCount(operations)} operations per second).`
      : paint.dim(row('reads/s', 'writes/s', 'bytes/s', 'share', 'key')),
    ...keys.map((key) => keyRow(key, operations, shortens ? columns - 1 : Number.POSITIVE_INFINITY, paint)),
    ...busy.map(({ node, key, by }) =>
      paint.bad(wrapped(`${node} is busy with ${by} of the key ${key}. ${remedies[by]}.`, columns, '  ')),
    ),
    ...silent.map(({ node, problem }) =>
      paint.warn(wrapped(`The keys of ${node} are not included. ${problem}`, columns, '  ')),
    ),
  ];
  return `${lines.join('\n')}\n`;
}

function keyRow(rates: HotKeyRates, operations: number, columns: number, paint: Paint): string {
  const { reads, writes, bytes, db, isHot, nearHits } = rates;
  const notes = [
    ...(db === 0 ? [] : [`db ${db}`]),
    ...(isHot ? ['hot'] : []),
    ...(nearHits === 0 ? [] : [`${readableCount(nearHits)} near hits/s`]),
  ].join(', ');
  const numbers = row(
    readableCount(reads),
    readableCount(writes),
    readableBytes(bytes),
    // The key's rates and the total are measured at different moments, so the share could otherwise exceed 100%.
    readableShare(Math.min(reads + writes, operations), operations),
    '',
  );
  const suffix = notes === '' ? '' : `  ${notes}`;
  const room = Math.max(MIN_KEY_COLUMNS, columns - numbers.length - suffix.length);
  return `${numbers}${shortened(keyText(rates.key), room)}${paint.warn(suffix)}`;
}

/** Abbreviates a key by removing its middle. The end is kept because many keys have the same prefix. */
export function shortened(name: string, columns: number): string {
  if (name.length <= columns) return name;
  const start = Math.floor((columns - 3) / 2);
  return `${name.slice(0, start)}...${name.slice(start + 3 - columns)}`;
}

function row(reads: string, writes: string, bytes: string, share: string, key: string): string {
  return `${reads.padStart(8)}${writes.padStart(10)}${bytes.padStart(10)}${share.padStart(7)}  ${key}`;
}

/** Returns the key in quotes. Unprintable bytes are escaped as in redis-cli. */
export function keyText(key: Uint8Array): string {
  const text = Buffer.from(key).toString('utf8');
  return /[\p{C}\p{Zl}\p{Zp}\ufffd"\\]/u.test(text) ? shownReply(key) : `"${text}"`;
}
