/** Warns about characters in a password or a cluster secret that are hard to see and are probably unintended. */
import type { Settings } from './options-table.js';
import { WRONG_BYTE } from './text-file.js';

/**
 * The cluster secret is never trimmed. Earlier versions use it unchanged, so a node that trimmed it could not talk to
 * them during a rolling upgrade. Whitespace at the end of a password needs no warning, because a node accepts the
 * password both with and without it.
 */
export function secretWarnings(settings: Settings): string[] {
  return [
    ...passwordWarnings('password', settings.password),
    ...passwordWarnings('secondary password', settings['secondary-password']),
    ...clusterSecretWarnings('cluster secret', settings['cluster-secret']),
    ...clusterSecretWarnings('secondary cluster secret', settings['secondary-cluster-secret']),
  ];
}

function* passwordWarnings(name: string, password: string): Generator<string> {
  if (password.includes(WRONG_BYTE))
    yield `The ${name} is not valid UTF-8, so clients must send U+FFFD in place of each invalid byte. Save the password file as UTF-8.`;
  const part = invisiblePart(password.trimEnd() || password);
  if (part !== undefined)
    yield `The ${name} ${part}, which counts as part of the password. Remove that character if it is not intended.`;
}

function* clusterSecretWarnings(name: string, secret: string): Generator<string> {
  const part = /\s$/.test(secret) ? 'ends in whitespace or a line break' : invisiblePart(secret);
  if (part !== undefined)
    yield `The ${name} ${part}, which counts as part of the secret. Nodes can only talk to each other if their secrets ` +
      'are identical. Either keep that character on all nodes, or remove it from all of them at the same time.';
}

function invisiblePart(text: string): string | undefined {
  // A secret that consists of random bytes is expected to contain unusual characters.
  if (text.includes(WRONG_BYTE)) return undefined;
  if (text.startsWith('\ufeff')) return 'begins with a byte-order mark';
  if (/^\s/.test(text)) return 'begins with whitespace';
  if (/[\r\n]/.test(text)) return 'contains a line break';
  return /[\p{Cc}\p{Cf}]/u.test(text) ? 'contains an invisible character' : undefined;
}
