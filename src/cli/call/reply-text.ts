/**
 * Formats replies in the three formats of redis-cli:
 *
 *   shown   for people: (integer) 1, "quoted strings", and numbered, indented arrays
 *   raw     for scripts: the plain bytes, with each element on its own line
 *   json    one line, in which bytes that are not valid UTF-8 become \u0080 to \u00ff
 *
 * The shown and raw formats return byte strings, which have one character per byte. No format appends a line break.
 */

import { bytesText, quotedBytes, unicode } from '../../admin/text/bytes-text.js';
import { escaped, escapedLines, shownMessage } from '../../admin/text/safe-text.js';
import {
  type Reply,
  ReplyBigNumber,
  ReplyDouble,
  ReplyError,
  ReplyMap,
  ReplyPush,
  ReplySet,
  ReplyVerbatim,
  ReplyWithAttributes,
} from '../../resp/index.js';

/** Formats a reply for people. `indent` is prepended to every line except the first. */
export function shownReply(reply: Reply, indent = ''): string {
  if (reply === null) return '(nil)';
  if (typeof reply === 'string') return asUtf8(reply, escaped);
  if (typeof reply === 'boolean') return `(${reply})`;
  if (typeof reply === 'number' || typeof reply === 'bigint') return `(integer) ${reply}`;
  if (reply instanceof Uint8Array) return quotedBytes(reply);
  if (reply instanceof ReplyError) return `(error) ${asUtf8(reply.text, shownMessage)}`;
  if (reply instanceof ReplyDouble) return `(double) ${escaped(reply.text)}`;
  if (reply instanceof ReplyBigNumber) return `(big number) ${escaped(reply.text)}`;
  if (reply instanceof ReplyVerbatim) return shownText(reply);
  if (reply instanceof ReplyWithAttributes) return shownReply(reply.reply, indent);
  if (reply instanceof ReplyMap) return shownRows(pairs(reply), '#', '(empty hash)', indent);
  const rows = itemsOf(reply).map((item) => [item]);
  if (reply instanceof ReplySet) return shownRows(rows, '~', '(empty set)', indent);
  return shownRows(rows, ')', reply instanceof ReplyPush ? '(empty push)' : '(empty array)', indent);
}

/** Shows a reply that is meant for people, such as that of INFO, without quotes and with its line breaks. */
export function shownText(reply: Reply): string {
  return asUtf8(rawReply(reply), escapedLines);
}

/** Applies `change` to the characters that a byte string encodes, and returns a byte string again. */
function asUtf8(bytes: string, change: (text: string) => string): string {
  return Buffer.from(change(unicode(Buffer.from(bytes, 'latin1')))).toString('latin1');
}

export function rawReply(reply: Reply): string {
  if (reply === null) return '';
  if (typeof reply === 'boolean') return `(${reply})`;
  if (typeof reply !== 'object') return String(reply);
  if (reply instanceof Uint8Array) return bytesText(reply);
  if (reply instanceof ReplyVerbatim) return bytesText(reply.body);
  if (reply instanceof ReplyWithAttributes) return rawReply(reply.reply);
  if (reply instanceof ReplyMap)
    return pairs(reply)
      .map((pair) => pair.map(rawReply).join(' '))
      .join('\n');
  return 'text' in reply ? reply.text : itemsOf(reply).map(rawReply).join('\n');
}

/** Formats a reply as JSON. Integers keep all of their digits, although many JSON parsers will round large ones. */
export function jsonReply(reply: Reply): string {
  if (reply === null || ['boolean', 'number', 'bigint'].includes(typeof reply)) return String(reply);
  if (typeof reply === 'string') return JSON.stringify(unicode(Buffer.from(reply, 'latin1')));
  if (reply instanceof Uint8Array) return JSON.stringify(unicode(reply));
  if (reply instanceof ReplyError)
    return JSON.stringify({ error: unicode(Buffer.from(reply.text, 'latin1')) });
  if (reply instanceof ReplyDouble)
    return JSON.stringify(Number.isFinite(reply.value) ? reply.value : reply.text);
  if (reply instanceof ReplyBigNumber) return String(reply.value);
  if (reply instanceof ReplyVerbatim) return jsonReply(reply.body);
  if (reply instanceof ReplyWithAttributes) return jsonReply(reply.reply);
  if (!(reply instanceof ReplyMap)) return `[${itemsOf(reply).map(jsonReply).join(',')}]`;
  const members = pairs(reply).map(([key, value]) => {
    const name = jsonReply(key);
    return `${name.startsWith('"') ? name : JSON.stringify(name)}:${jsonReply(value)}`;
  });
  return `{${members.join(',')}}`;
}

/** Formats numbered rows. Each row has either one element, or a key and its value. */
function shownRows(rows: readonly (readonly Reply[])[], mark: string, empty: string, indent: string): string {
  if (rows.length === 0) return empty;
  const width = String(rows.length).length;
  const deeper = indent + ' '.repeat(width + 2);
  const lines = rows.map(([first, ...values], i) => {
    // A value with several lines begins on a line of its own.
    const shown = values.map(
      (value) => ` => ${hasSeveralLines(value) ? `\n${deeper}` : ''}${shownReply(value, deeper)}`,
    );
    return `${String(i + 1).padStart(width)}${mark} ${shownReply(first, deeper)}${shown.join('')}`;
  });
  return lines.join(`\n${indent}`);
}

function hasSeveralLines(reply: Reply): boolean {
  if (reply instanceof ReplyMap)
    return reply.items.length > 2 || (reply.items.length > 0 && hasSeveralLines(reply.items[1]));
  const items = itemsOf(reply);
  return items.length > 1 || (items.length > 0 && hasSeveralLines(items[0]));
}

/** Returns the items of an array, a set or a push message, and an empty array for any other reply. */
function itemsOf(reply: Reply): readonly Reply[] {
  if (reply instanceof ReplySet || reply instanceof ReplyPush) return reply.items;
  return Array.isArray(reply) ? reply : [];
}

function pairs({ items }: ReplyMap): [Reply, Reply][] {
  return Array.from({ length: items.length / 2 }, (_, i) => [items[2 * i], items[2 * i + 1]]);
}
