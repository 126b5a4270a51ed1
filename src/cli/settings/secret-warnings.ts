/** Warns about characters in a password or a cluster secret that are hard to see and are probably not meant. */
import type { Settings } from '../options-table.js';
import { WRONG_BYTE } from './text-file.js';

/**
 * The cluster secret is never trimmed. Nodes of earlier versions use it as it is, so a node that trimmed it could not
 * talk to them during a rolling upgrade. White space at the end of a password needs no warning, since a node accepts
 * the password with and without it.
 */
export function secretWarnings({ password, 'cluster-secret': secret }: Settings): string[] {
  const warnings: string[] = [];
  if (password.includes(WRONG_BYTE))
    warnings.push(
      'the password is not UTF-8, so clients must send U+FFFD for each invalid byte: save its file as UTF-8',
    );
  const inPassword = invisiblePart(password.trimEnd() || password);
  if (inPassword !== undefined)
    warnings.push(`the password ${inPassword}, which clients must send too: remove it if it is not meant`);
  const inSecret = /\s$/.test(secret) ? 'ends in white space or a line break' : invisiblePart(secret);
  if (inSecret !== undefined)
    warnings.push(
      `the cluster secret ${inSecret}, which counts as part of it. This node cannot talk to nodes whose secret lacks it, ` +
        'so keep it on all nodes, or remove it from all of them at once',
    );
  return warnings;
}

function invisiblePart(text: string): string | undefined {
  // A secret of random bytes has all kinds of characters on purpose.
  if (text.includes(WRONG_BYTE)) return undefined;
  if (text.startsWith('\ufeff')) return 'begins with a byte-order mark';
  if (/^\s/.test(text)) return 'begins with white space';
  if (/[\r\n]/.test(text)) return 'contains a line break';
  return /[\p{Cc}\p{Cf}]/u.test(text) ? 'contains an invisible character' : undefined;
}
