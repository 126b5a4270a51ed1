/**
 * Decides which tables the publication gains and loses.
 *
 * PostgreSQL rejects every UPDATE and DELETE on a published table without a replica identity. No statement here causes that, even if
 * an earlier one has failed, which psql does not stop for. A publication that omits updates is therefore replaced, and not extended.
 */

import { counted, identifier, literal, runIf, type Section } from '../catalog/sql-text.pure.js';
import { OUTSIDE_THE_LOG } from '../catalog/table-advice.pure.js';
import type { Exclusions } from './exclusions.pure.js';
import { type Names, nameOf, type SetupFacts, type SetupTable } from './facts.pure.js';
import { ownerSections } from './owner-sections.pure.js';
import { queueSections } from './queue-sections.pure.js';

/** A statement locks each of its tables, and by default, all sessions together have room for about 6,400 locks. */
const TABLES_PER_STATEMENT = 500;

const AGAIN = 'and then run this command again.';

/** Why a table is not published. Each text continues "These tables cannot be cached, because". */
const REASONS = {
  identity: `each lacks a replica identity, so PostgreSQL would reject its updates and deletes. Queries that read one of them are not cached, so this matters for join tables. Run these statements, which briefly lock their tables, ${AGAIN}`,
  unlogged: `each is unlogged, so the log lacks its changes. To cache one, run its statements, which lock it while it is rewritten, ${AGAIN}`,
  generated: `each lacks a replica identity, and has generated columns, which rule out a full one. Add a primary key that is neither deferrable nor generated, ${AGAIN}`,
  partitioned: `each has partitions, or can get some, that lack a replica identity, so PostgreSQL would reject their updates and deletes. Give the table a primary key that is neither deferrable nor generated, and each partition REPLICA IDENTITY DEFAULT, ${AGAIN}`,
  extension: 'each belongs to an extension, which may change its definition.',
  'materialized view': 'each is a materialized view, whose refreshes are not in the log.',
};

export function publicationSections(facts: SetupFacts, names: Names, exclusions: Exclusions): Section[] {
  const { state, comment, mayCreate, mayAlter } = facts.publication;
  const publication = identifier(names.name);
  const isAllowed = mayAlter && (state === 'usable' || mayCreate);
  const sections: Section[] = [];
  const add = (text: string, lines: readonly string[]): void => {
    if (lines.length > 0) sections.push(runIf(isAllowed, text, lines));
  };

  const create = `CREATE PUBLICATION ${publication};`;
  if (state === 'missing')
    add('Create the publication, which lists the tables that may be cached.', [create]);
  if (state === 'unusable')
    add(
      'Replace the publication, because it must list each table by name, and include all kinds of change. If another program uses it, pass a different --name instead.',
      ['BEGIN;', `DROP PUBLICATION ${publication};`, create, 'COMMIT;'],
    );
  if (exclusions.comment !== (state === 'usable' ? comment : ''))
    add('Store the excluded names for later runs.', [
      `COMMENT ON PUBLICATION ${publication} IS ${literal(exclusions.comment)};`,
    ]);

  const removals = new Map<string, SetupTable[]>();
  const leftOut = new Map<string, SetupTable[]>();
  const added: SetupTable[] = [];
  for (const table of facts.tables) {
    const isExcluded = exclusions.has(table);
    const removal = table.published === 'no' ? undefined : whyRemoved(table, isExcluded);
    if (removal !== undefined) addTo(removals, removal, table);
    const stays = table.published !== 'no' && removal === undefined;
    if (isExcluded || table.kind === 'partition' || (stays && table.obstacle === null)) continue;
    const reason = whyLeftOut(table);
    if (reason === undefined) added.push(table);
    else addTo(leftOut, reason, table);
  }

  for (const [reason, tables] of removals) add(reason, alterations(publication, 'DROP', tables));
  for (const mayPublish of [true, false]) {
    const tables = added.filter((table) => table.mayPublish === mayPublish);
    if (tables.length === 0) continue;
    const text = `Publish ${counted(tables.length, 'table')}${mayPublish ? '' : ' that another role owns'}. To keep a table or a schema out, pass --exclude NAME.`;
    const lines = alterations(publication, 'ADD', tables);
    sections.push(
      isAllowed && mayPublish
        ? { kind: 'run', text, lines }
        : { kind: 'manual', text: `${text} Your role may not do this yet:`, lines },
    );
  }
  const refused = added.filter((table) => !(isAllowed && table.mayPublish));
  sections.push(...ownerSections(facts, names.name, refused), ...queueSections(added, names));
  for (const [reason, tables] of leftOut)
    sections.push({
      kind: 'note',
      text: `These tables cannot be cached, because ${reason}`,
      lines: tables.flatMap(remedyOrName),
    });
  return sections;
}

function whyRemoved(table: SetupTable, isExcluded: boolean): string | undefined {
  if (!table.hasIdentity)
    return 'PostgreSQL rejects updates and deletes on these published tables, because they lack a replica identity. Remove them from the publication, so that those work again.';
  if (isExcluded) return 'Remove the excluded tables from the publication.';
  if (table.kind === 'partition')
    return 'Remove these partitions, because only their whole table can be cached.';
  if (table.published === 'filtered')
    return 'Remove these tables, so that they can be published without their row filters and column lists, which hide changes.';
  return undefined;
}

function whyLeftOut(table: SetupTable): string | undefined {
  const { obstacle, hasIdentity, hasKey } = table;
  if (table.isOfExtension) return REASONS.extension;
  if (obstacle === 'materialized view') return REASONS[obstacle];
  if (obstacle === 'unlogged table') return REASONS.unlogged;
  if (obstacle !== null) return `for each of them, ${OUTSIDE_THE_LOG[obstacle]}.`;
  // A new partition inherits the primary key of its table, but no other kind of identity.
  if (table.kind === 'partitioned') return hasIdentity && hasKey ? undefined : REASONS.partitioned;
  if (hasIdentity) return undefined;
  return hasKey || table.allowsFull ? REASONS.identity : REASONS.generated;
}

/**
 * A unique index could be the identity too, but updates fail once a migration drops it, as Prisma 6 does with those of its join
 * tables. A full identity is at least as precise, and survives that.
 */
function remedyOrName(table: SetupTable): string[] {
  const { obstacle, hasIdentity, hasKey, allowsFull } = table;
  const reason = whyLeftOut(table);
  if (reason !== REASONS.identity && reason !== REASONS.unlogged) return [nameOf(table)];
  const alter = `ALTER TABLE ${nameOf(table)}`;
  const canGetIdentity = !hasIdentity && (hasKey || allowsFull);
  return [
    ...(obstacle === null ? [] : [`${alter} SET LOGGED;`]),
    ...(canGetIdentity ? [`${alter} REPLICA IDENTITY ${hasKey ? 'DEFAULT' : 'FULL'};`] : []),
  ];
}

/** Without ONLY, a statement would also apply to the tables that inherit from these. Partitions are included either way. */
function alterations(publication: string, verb: 'ADD' | 'DROP', tables: readonly SetupTable[]): string[] {
  return tables.flatMap((table, at) => {
    const isLast = (at + 1) % TABLES_PER_STATEMENT === 0 || at + 1 === tables.length;
    const line = `  ONLY ${nameOf(table)}${isLast ? ';' : ','}`;
    return at % TABLES_PER_STATEMENT === 0
      ? [`ALTER PUBLICATION ${publication} ${verb} TABLE`, line]
      : [line];
  });
}

function addTo(groups: Map<string, SetupTable[]>, key: string, table: SetupTable): void {
  const group = groups.get(key) ?? [];
  group.push(table);
  groups.set(key, group);
}
