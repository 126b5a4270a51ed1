/** Keeps data out of the names of keys. A key of a result, and the value in the tag of a row, are digests. */
import * as crypto from 'node:crypto';
import { foldCase } from './tags.pure.js';

/** These are 48 bits. A collision only invalidates a value needlessly. */
const VALUE_DIGEST_LENGTH = 8;
const MAX_REMEMBERED = 4_096;
const MAX_REMEMBERED_LENGTH = 36;
const GUESSED_INTEGERS = 10_000;

/** The latest values on which the loads of this process have depended, by their digests. */
const remembered = new Map<string, string>();

export function digestOf(text: string): string {
  // The faster function is missing before Node.js 20.12.
  return (
    crypto.hash?.('sha256', text, 'base64url') ?? crypto.createHash('sha256').update(text).digest('base64url')
  );
}

/** Returns what stands for the value of a column in a tag. */
export function hideValue(text: string): string {
  return `#${digestOf(text).slice(0, VALUE_DIGEST_LENGTH)}`;
}

/** Works like `hideValue`, but lets `explain` show the value. */
export function hideAndRemember(text: string): string {
  const digest = hideValue(text);
  remembered.delete(digest);
  if (text.length <= MAX_REMEMBERED_LENGTH) remembered.set(digest, text);
  if (remembered.size > MAX_REMEMBERED) remembered.delete(remembered.keys().next().value as string);
  return digest;
}

/**
 * Returns a function that undoes `hideValue` for the values that this process has used recently, the parts of a key, and small
 * integers. It returns any other digest as it is.
 */
export function revealerFor(key: string): (digest: string) => string {
  let guessed: Map<string, string> | undefined;
  const guess = (): Map<string, string> => {
    const parts = [/[^\p{L}\d]+/u, /[:/]/].flatMap((separator) => key.split(separator));
    const integers = Array.from({ length: GUESSED_INTEGERS }, (_, integer) => `${integer}`);
    return new Map([...parts, ...parts.map(foldCase), ...integers].map((text) => [hideValue(text), text]));
  };
  return (digest) =>
    digest.startsWith('#') ? (remembered.get(digest) ?? (guessed ??= guess()).get(digest) ?? digest) : digest;
}
