/** Reads the address of a database as people paste it, and derives the URL for `followPostgres`. No message contains a password. */
import { type Target, targetOfCommand } from '../pg/connection-target.js';
import type { Destination } from './plan.pure.js';

/** The parameters that say how to reach the server. The others belong to the given user. */
const ADDRESS_PARAMETERS = ['sslmode', 'sslrootcert', 'sslnegotiation', 'uselibpqcompat'];

/** Also accepts quotes, a whole line of a `.env` file, and the name of a database alone. A problem is a complete sentence. */
export function targetOfPasted(given: string): Target | string {
  const text = given
    .trim()
    .replace(/^(export\s+)?([A-Z][A-Z\d_]*\s*=\s*|\w+\s*=\s*(?=["']?postgres(ql)?:\/\/))/, '')
    .replace(/^(["'])(.*)\1$/s, '$2')
    .replace(/^[\w-]+$/, 'dbname=$&');
  const target = targetOfCommand(text);
  return typeof target === 'string' ? `The connection string ${target}` : target;
}

/**
 * @param url The URL of the target that has worked.
 * @param database The name of the database. Without it, a URL leads to the database that is named after its user.
 */
export function destinationOf(target: Target, url: string, database: string): Destination {
  const { addresses, foreign } = target;
  const kept = [...new URL(url).searchParams].filter(([key]) => ADDRESS_PARAMETERS.includes(key));
  const query = new URLSearchParams(kept.filter(([, value]) => value !== 'disable'));
  const notes = ignoredIn(target);
  if (foreign.length > 0)
    notes.push(
      `psql does not accept ${foreign.map((key) => `${key}=`).join(' or ')} in a URL, so leave that out there.`,
    );
  if (foreign.includes('pgbouncer') || addresses.some((one) => /pooler|\.proxy-|:(6432|6543)$/.test(one)))
    notes.push(
      'The URL seems to lead to a connection pooler. Give followPostgres the address of PostgreSQL itself.',
    );
  if (query.get('sslmode') === 'no-verify')
    notes.push(
      "The server's certificate is not verified. To verify it, use sslmode=verify-full&sslrootcert=FILE.",
    );
  return { address: `${addresses}/${encodeURI(database)}${query.size > 0 ? `?${query}` : ''}`, notes };
}

export function ignoredIn({ ignored }: Target): string[] {
  return ignored.length === 0
    ? []
    : [`pg does not support ${ignored.join(' or ')}, so that has no effect here.`];
}
