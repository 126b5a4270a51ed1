/**
 * Creates or completes the role with which `followPostgres` connects.
 *
 * The database chooses the password of a new role, and shows it to whoever runs the script. The script itself thus contains no
 * secret, and can end up in a repository, in the log of a CI job, or in the server's log of statements.
 */

import { identifier, literal, runIf, type Section } from '../catalog/sql-text.pure.js';
import type { SetupFacts } from './facts.pure.js';
import { HOSTS } from './hosts.pure.js';

const ABOUT_REPLICATION = 'It can read every change, so do not use it for anything else.';

/** @param address The part of the role's URL that follows the `@`. */
export function roleSections(
  { role, hostRole, status }: SetupFacts,
  name: string,
  address: string,
): Section[] {
  const { replicationRole, createRole } = hostRole === null ? {} : HOSTS[hostRole];
  const quoted = identifier(name);
  if (!role.exists && createRole !== undefined)
    return [{ kind: 'manual', text: `The role ${quoted} is missing. ${createRole} ${ABOUT_REPLICATION}` }];

  const attributes = [
    ...(role.hasLogin ? [] : ['LOGIN']),
    ...(role.hasReplication || replicationRole !== undefined ? [] : ['REPLICATION']),
  ].join(' ');
  const lines: string[] = [];
  if (!role.exists) lines.push(...creation(name, attributes, address));
  else if (attributes !== '') lines.push(`ALTER ROLE ${quoted} ${attributes};`);
  if (!role.hasReplication && replicationRole !== undefined)
    lines.push(`GRANT ${replicationRole} TO ${quoted};`);
  const isAllowed = (lines.length === 0 || role.mayManage) && (role.hasConnect || role.mayGrantConnect);
  if (!role.hasConnect) lines.push(`GRANT CONNECT ON DATABASE ${identifier(status.database)} TO ${quoted};`);
  if (lines.length === 0) return [];
  const text = role.exists
    ? `Let the role ${quoted} read the log. ${ABOUT_REPLICATION}`
    : `Create the role that reads the log. ${ABOUT_REPLICATION} Its password is random, and psql shows it once. To set another, use \\password in psql.`;
  return [runIf(isAllowed, text, lines)];
}

export function urlOf(role: string, password: string, address: string): string {
  return `postgres://${encodeURIComponent(role)}:${password}@${address}`;
}

/** A UUID has 122 bits from the server's strong random source. Unlike a notice, INFO reaches the client under every setting. */
function creation(name: string, attributes: string, address: string): string[] {
  const statement = literal(`CREATE ROLE ${identifier(name)} ${attributes} PASSWORD `);
  // RAISE replaces a single % with its argument.
  const url = urlOf(name, '\0', address).replaceAll('%', '%%').replace('\0', '%');
  return [
    'DO $$ DECLARE secret text := pg_catalog.gen_random_uuid(); BEGIN',
    `  EXECUTE ${statement} || pg_catalog.quote_literal(secret);`,
    `  RAISE INFO ${literal(`Set NUTHATCH_POSTGRES_URL to ${url}`)}, secret;`,
    'END $$;',
  ];
}
