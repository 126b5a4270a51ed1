/**
 * Turns the facts about a database into the script that `nuthatch postgres remove` prints.
 *
 * The script runs a statement only if nothing else can depend on what it removes. In doubt, the statement is a comment with the reason.
 * Every statement can be run twice.
 */
import { identifier, literal, runIf, type Section } from '../catalog/sql-text.pure.js';
import type { ServerStatus } from '../database/server-rules.pure.js';
import { Exclusions } from './exclusions.pure.js';
import { type Names, nameOf, type TableName } from './facts.pure.js';
import { planOf, type SetupPlan } from './plan.pure.js';

export interface RemovalFacts {
  readonly status: ServerStatus;
  /** See `SetupFacts`. */
  readonly hostRole: string | null;
  readonly publication: { readonly comment: string; readonly mayDrop: boolean } | null;
  readonly role: RemovedRole | null;
  /** True if a process has a slot in this database. A slot does not show which publication it is for. */
  readonly isFollowed: boolean;
  /** True if another program, or a cache of another database, has a logical slot. */
  readonly hasOtherSlots: boolean;
  readonly otherPublications: readonly string[];
  /** The other databases that the role can enter, and that have a publication or could not be checked. */
  readonly otherDatabases: readonly string[];
  /** The tables and partitions with a full replica identity that only this publication has. */
  readonly fullTables: readonly TableName[];
}

interface RemovedRole {
  readonly hasReplication: boolean;
  /** True if it has any attribute, membership, object or privilege that reading the log does not need, or runs this command. */
  readonly hasOtherUse: boolean;
  readonly hasSessions: boolean;
  /** True if it has been granted CONNECT on this database, which keeps it from being dropped. */
  readonly hasGrant: boolean;
  readonly mayDrop: boolean;
}

const MAX_LISTED = 5;

export function planRemoval(facts: RemovalFacts, { name, role }: Names): SetupPlan {
  const removals = [...publicationSections(facts, name), ...roleSections(facts, role)];
  const following: Section = {
    kind: 'manual',
    text: 'Processes are still following this database, so this script removes nothing. Restart your application without the cache, and run this command again. The replication slots disappear with the processes. If those follow another publication, you can run the statements below yourself.',
  };
  const held = (section: Section): Section =>
    section.kind === 'run' ? { ...section, kind: 'manual' } : section;
  return planOf([...(facts.isFollowed ? [following, ...removals.map(held)] : removals), ...leftovers(facts)]);
}

function publicationSections({ publication, status }: RemovalFacts, name: string): Section[] {
  if (publication === null)
    return [
      {
        kind: 'note',
        text: `The database ${identifier(status.database)} has no publication ${identifier(name)}. If yours has another name, pass --name.`,
      },
    ];
  const { patterns } = new Exclusions(publication.comment, { exclude: [], include: [] });
  const lost =
    patterns.length === 0 ? '' : ` A later set-up will not remember to exclude ${patterns.join(', ')}.`;
  return [
    runIf(publication.mayDrop, `Drop the publication, which can make later migrations fail.${lost}`, [
      `DROP PUBLICATION IF EXISTS ${identifier(name)};`,
    ]),
  ];
}

function roleSections(facts: RemovalFacts, name: string): Section[] {
  const { role, status, hostRole } = facts;
  const quoted = identifier(name);
  if (role === null)
    return [{ kind: 'note', text: `There is no role ${quoted}. If yours has another name, pass --role.` }];
  if (!role.hasReplication)
    return [{ kind: 'note', text: `The role ${quoted} stays, because it is not one for reading the log.` }];
  if (role.hasOtherUse)
    return [
      {
        kind: 'note',
        text: `The role ${quoted} stays, because it has objects, privileges or memberships that the cache does not need. If nothing else reads the log with it, take that right away:`,
        lines: [
          hostRole === 'rds_superuser'
            ? `REVOKE rds_replication FROM ${quoted};`
            : `ALTER ROLE ${quoted} NOREPLICATION;`,
        ],
      },
    ];

  const revoke = `REVOKE CONNECT ON DATABASE ${identifier(status.database)} FROM ${quoted}`;
  const lines = [
    ...(role.hasGrant
      ? [`DO $$ BEGIN EXECUTE ${literal(revoke)}; EXCEPTION WHEN undefined_object THEN END $$;`]
      : []),
    `DROP ROLE IF EXISTS ${quoted};`,
  ];
  const doubt = whyNeeded(facts, role);
  return [
    doubt === undefined
      ? runIf(role.mayDrop, 'Drop the role, which can read every change.', lines)
      : {
          kind: 'manual',
          text: `The role ${quoted} stays, because ${doubt}. Once nothing needs it, run:`,
          lines,
        },
  ];
}

function whyNeeded(facts: RemovalFacts, { hasSessions }: RemovedRole): string | undefined {
  const { otherPublications, otherDatabases, isFollowed } = facts;
  if (otherPublications.length > 0) return `it may read the publication ${listed(otherPublications)}`;
  if (otherDatabases.length > 0) return `it may read a publication in the database ${listed(otherDatabases)}`;
  return hasSessions && !isFollowed ? 'something is still connected with it' : undefined;
}

function listed(names: readonly string[]): string {
  const others = names.length > MAX_LISTED ? ['others'] : [];
  return [...names.slice(0, MAX_LISTED).map(identifier), ...others].join(' or ');
}

/** Nothing shows whether these were changed for the cache, so they are left to the user. */
function leftovers({ fullTables, status, hasOtherSlots, hostRole }: RemovalFacts): Section[] {
  const sections: Section[] = [];
  if (fullTables.length > 0)
    sections.push({
      kind: 'note',
      text: 'These tables keep REPLICA IDENTITY FULL, which makes the log larger while wal_level is logical. If you set it only for the cache, run these statements once the publication is gone. They briefly lock their tables, and a later run cannot list them.',
      lines: fullTables.map((table) => `ALTER TABLE ${nameOf(table)} REPLICA IDENTITY DEFAULT;`),
    });
  if (status.walLevel !== 'logical') return sections;
  const stays = 'wal_level stays logical, which only makes the log a little larger.';
  const undo = `${stays} If nothing else on this server uses logical replication, you can undo that`;
  if (hasOtherSlots)
    sections.push({ kind: 'note', text: `${stays} Leave it so, because other replication slots need it.` });
  else if (hostRole !== null) sections.push({ kind: 'note', text: `${undo} in the settings of your host.` });
  else
    sections.push({
      kind: 'note',
      text: `${undo} where you have set it, and restart PostgreSQL. If the set-up did so, run:`,
      lines: ['ALTER SYSTEM RESET wal_level;'],
    });
  return sections;
}
