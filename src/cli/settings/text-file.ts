/** Reads text files in the encodings that editors use: UTF-8, or UTF-16 with a byte-order mark. The mark is removed. */
import { readFileSync, statSync } from 'node:fs';
import { legacyHookDecode } from '@exodus/bytes/encoding-lite.js';

/** The character that replaces invalid UTF-8 bytes. It is harmless in a comment, but it changes a password. */
export const WRONG_BYTE = '\ufffd';

const piped = new Map<string, Buffer>();

/** A pipe, such as /dev/stdin, is read only once. On a reload it would be empty, or would block the node. */
export function readSettingsFile(path: string): Buffer {
  const bytes = piped.get(path) ?? readFileSync(path);
  if (!piped.has(path) && !statSync(path).isFile()) piped.set(path, bytes);
  return bytes;
}

export function readTextFile(path: string): string {
  return legacyHookDecode(readSettingsFile(path));
}

export function readPasswordFile(path: string): string {
  return readTextFile(path).replace(/\r?\n$/, '');
}

/**
 * Unlike `readPasswordFile`, this keeps a byte-order mark. A secret may consist of random bytes, and all versions of
 * Nuthatch must read the same string from the file.
 */
export function readClusterSecretFile(path: string): string {
  return readSettingsFile(path)
    .toString()
    .replace(/\r?\n$/, '');
}
