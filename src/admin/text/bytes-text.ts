/** Turns the bytes that a node has sent, such as a key or an error, into strings that people can read. */
import type { ReplyError } from '../../resp/index.js';
import { shownMessage } from './safe-text.js';

/** Returns the message of an error reply as a Unicode string that is safe to print. */
export function errorText({ text }: ReplyError): string {
  return shownMessage(unicode(Buffer.from(text, 'latin1')));
}

/** Matches one character of UTF-8, or else one byte. */
const CHARACTER = /[\xc2-\xdf][\x80-\xbf]|[\xe0-\xef][\x80-\xbf]{2}|[\xf0-\xf4][\x80-\xbf]{3}|./gs;

/** Returns the key in quotes. Only the unprintable characters and invalid bytes are escaped, as in redis-cli. */
export function keyText(key: Uint8Array): string {
  const text = bytesText(key).replace(CHARACTER, (sequence) => {
    const bytes = Buffer.from(sequence, 'latin1');
    const character = bytes.toString('utf8');
    return /[\p{C}\p{Zl}\p{Zp}\ufffd"\\]/u.test(character) ? quotedBytes(bytes).slice(1, -1) : character;
  });
  return `"${text}"`;
}

/** Abbreviates a key by removing its middle. The end is kept because many keys have the same prefix. */
export function shortened(name: string, columns: number): string {
  if (name.length <= columns) return name;
  const start = Math.floor((columns - 3) / 2);
  return `${name.slice(0, start)}...${name.slice(start + 3 - columns)}`;
}

/** Returns the bytes in quotes, with the escapes of redis-cli for all that are not printable ASCII. */
export function quotedBytes(bytes: Uint8Array): string {
  const text = bytesText(bytes).replace(/["\\]|[^ -~]/g, (char) => {
    if (char === '\x07') return '\\a';
    if (/[\b\t\n\r"\\]/.test(char)) return JSON.stringify(char).slice(1, -1);
    return `\\x${char.charCodeAt(0).toString(16).padStart(2, '0')}`;
  });
  return `"${text}"`;
}

/** Returns a string with one character for each byte. */
export function bytesText(bytes: Uint8Array): string {
  return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength).toString('latin1');
}

const strictUtf8 = new TextDecoder('utf-8', { fatal: true, ignoreBOM: true });

/** Decodes bytes as UTF-8. If they are not valid UTF-8, each byte becomes one character. */
export function unicode(bytes: Uint8Array): string {
  try {
    return strictUtf8.decode(bytes);
  } catch {
    return bytesText(bytes);
  }
}
