/**
 * Keeps the values of rows out of tags, which become the names of keys. A value appears in one of two forms:
 *
 *   keyed     Ab=#eQJpm-Qs   the start of the secret's ID, and a digest that needs the secret
 *   unkeyed   #eQJpm-Qs      a SHA-256, from which the value can be guessed. It is used only while a process of 0.1.0 is running.
 *
 * Because of the second `=`, a flag takes the tags of another form or secret for those of another column, and so holds them up.
 */

import * as crypto from 'node:crypto';
import { BoundedMap } from '../../base/index.js';
import { type CatalogFacts, fingerprintOf, type TagForm } from './catalog.pure.js';
import type { Secret } from './sealing.js';
import { foldCase } from './tags.pure.js';

/** These are 48 bits. A collision only invalidates a value needlessly. */
const VALUE_DIGEST_LENGTH = 8;
const MAX_REMEMBERED = 4_096;
const MAX_REMEMBERED_LENGTH = 36;
const GUESSED_INTEGERS = 10_000;

/** The latest values on which the loads of this process have depended, by their digests. */
const remembered = new BoundedMap<string, string>(MAX_REMEMBERED);

export function digestOf(text: string): string {
  // The faster function is missing before Node.js 20.12.
  return (
    crypto.hash?.('sha256', text, 'base64url') ?? crypto.createHash('sha256').update(text).digest('base64url')
  );
}

export const UNKEYED: TagForm = {
  name: 'h',
  hide: (text) => `#${digestOf(text).slice(0, VALUE_DIGEST_LENGTH)}`,
};

export function keyedWith(secret: Secret): TagForm {
  const start = `${secret.id.slice(0, 2)}=#`;
  return {
    name: `k${secret.id}`,
    hide: (text) => start + secret.digestOf(text).slice(0, VALUE_DIGEST_LENGTH),
  };
}

/** Returns the form of the tags under an announced fingerprint. It is undefined if that has other facts, or needs another secret. */
export function formIn(fingerprint: string, facts: CatalogFacts, secret: Secret): TagForm | undefined {
  return [keyedWith(secret), UNKEYED].find((form) => fingerprintOf(facts, form) === fingerprint);
}

/** Returns the same form, which also lets `explain` show the values. */
export function remembering({ name, hide }: TagForm): TagForm {
  const hideAndRemember = (text: string): string => {
    const digest = hide(text);
    if (text.length <= MAX_REMEMBERED_LENGTH) remembered.set(digest, text);
    return digest;
  };
  return { name, hide: hideAndRemember };
}

/**
 * Returns a function that finds the value of a digest if this process has used it recently, if it is a part of the key, or if it is a
 * small integer. It returns any other digest from its `#` on.
 */
export function revealerFor(key: string, secret: Secret | undefined): (digest: string) => string {
  let guessed: Map<string, string> | undefined;
  const guess = (digest: string): Map<string, string> => {
    const { hide } = secret === undefined || digest.startsWith('#') ? UNKEYED : keyedWith(secret);
    const parts = [/[^\p{L}\d]+/u, /[:/]/].flatMap((separator) => key.split(separator));
    const integers = Array.from({ length: GUESSED_INTEGERS }, (_, integer) => `${integer}`);
    return new Map([...parts, ...parts.map(foldCase), ...integers].map((text) => [hide(text), text]));
  };
  return (digest) =>
    remembered.get(digest) ?? (guessed ??= guess(digest)).get(digest) ?? digest.replace(/^.*=/, '');
}
