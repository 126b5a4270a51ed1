/**
 * Says how to publish the tables that the user may not publish. Adding a table needs the privileges of its owner and of the
 * publication's owner, and on a managed host, no role has both at first. The script never runs these statements, because they
 * widen the privileges of a role.
 */
import { identifier, type Section } from '../catalog/sql-text.pure.js';
import type { OwnerFacts, SetupFacts, SetupTable } from './facts.pure.js';

export function ownerSections(
  facts: SetupFacts,
  publication: string,
  tables: readonly SetupTable[],
): Section[] {
  return facts.ownership.owners.flatMap((owner) => {
    const owned = tables.filter((table) => table.owner === owner.name);
    return owned.length === 0 ? [] : remediesFor(owner, owned, facts, publication);
  });
}

function remediesFor(
  { name, isSuperuser, isInherited, inheritsPublisher, mayGrant }: OwnerFacts,
  tables: readonly SetupTable[],
  { ownership, status, tables: all }: SetupFacts,
  publication: string,
): Section[] {
  const [owner, publisher] = [name, ownership.publisher].map(identifier);
  const manual = (text: string, lines: readonly string[] = []): Section => ({ kind: 'manual', text, lines });
  const start = `To publish the tables of ${owner},`;
  const isPublisher = ownership.publisher === status.user;
  if (isInherited && isPublisher) {
    const schemas = [
      ...new Set(tables.flatMap(({ schema, mayPublish }) => (mayPublish ? [] : identifier(schema)))),
    ];
    if (schemas.length === 0) return [];
    return [
      manual(`${start} let the owner of their schema run this, and then run this command again:`, [
        `GRANT USAGE ON SCHEMA ${schemas.join(', ')} TO ${publisher};`,
      ]),
    ];
  }
  if (isInherited) return [manual(`${start} run this command as ${publisher}.`)];
  if (isSuperuser || inheritsPublisher) return [manual(`${start} run this command as that role.`)];

  const needs = `${start} the role ${publisher} needs the privileges of that role.`;
  const again = `and then run this command ${isPublisher ? 'again' : `as ${publisher}`}:`;
  const grants =
    status.version >= 16
      ? [`GRANT ${owner} TO ${publisher} WITH INHERIT TRUE;`]
      : [
          `GRANT ${owner} TO ${publisher};`,
          ...(ownership.inherits ? [] : [`ALTER ROLE ${publisher} INHERIT;`]),
        ];
  if (mayGrant) return [manual(`${needs} Run this, ${again}`, grants)];
  const ask = manual(
    `${needs} Ask an administrator, such as the creator of ${owner}, to run this, ${again}`,
    grants,
  );
  if (!isPublisher || all.some(({ published }) => published !== 'no')) return [ask];
  return [
    ask,
    manual(
      `If nobody may do that, let ${owner} create the publication. Run this, and then run this command as that role, with all excluded names:`,
      [
        `DROP PUBLICATION IF EXISTS ${identifier(publication)};`,
        `GRANT CREATE ON DATABASE ${identifier(status.database)} TO ${owner};`,
      ],
    ),
  ];
}
