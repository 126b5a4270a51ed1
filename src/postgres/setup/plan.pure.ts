/** Turns the facts about a database into the script that `nuthatch postgres setup` prints. */

import { identifier, remarksOf, type Section, scriptOf } from '../catalog/sql-text.pure.js';
import { ServerRules, type ServerStatus } from '../database/server-rules.pure.js';
import { type ExclusionChanges, Exclusions } from './exclusions.pure.js';
import { DEFAULT_NAMES, type Names, type SetupFacts } from './facts.pure.js';
import { publicationSections } from './publication-sections.pure.js';
import { roleSections, urlOf } from './role-sections.pure.js';
import { settingSections } from './setting-sections.pure.js';

export interface SetupOptions extends Names, ExclusionChanges {}

/** What the URL of the database means for that of `followPostgres`. */
export interface Destination {
  /** The part of the URL that follows the `@`. */
  readonly address: string;
  readonly notes: readonly string[];
}

export type SetupPlan =
  | {
      readonly kind: 'complete' | 'incomplete';
      readonly script: string;
      /** The comments that the user must see even if the script goes straight to psql. */
      readonly remarks: string;
    }
  | { readonly kind: 'wrong server' | 'wrong options'; readonly problems: readonly string[] };

/** Returns the reasons why no script can make this server work. */
export function refusalsOf(status: ServerStatus): string[] {
  return otherObstacles({ ...status, synchronousStandbyNames: '' });
}

export function planSetup(
  facts: SetupFacts,
  options: SetupOptions,
  { address, notes }: Destination,
): SetupPlan {
  const exclusions = new Exclusions(facts.publication.comment, options);
  const problems = exclusions.problems(facts.tables);
  if (problems.length > 0) return { kind: 'wrong options', problems };

  const sections: Section[] = [
    ...settingSections(facts),
    ...otherObstacles(facts.status).map((text): Section => ({ kind: 'manual', text })),
    ...publicationSections(facts, options, exclusions),
    ...roleSections(facts, options.role, address),
  ];
  const database = `The database ${identifier(facts.status.database)}`;
  const note = (text: string, lines?: readonly string[]): void =>
    void sections.push({ kind: 'note', text, ...(lines && { lines }) });
  if (exclusions.patterns.length > 0)
    note(
      'These names are excluded. To publish one of them, pass --include NAME.',
      exclusions.describe(facts.tables),
    );
  if (facts.tables.length === 0)
    note(`${database} has no tables. Run this command again after your migrations.`);
  if (isComplete(sections)) note(`${database} is set up, and nothing is missing.`);
  for (const text of notes) note(text);
  const name = options.name === DEFAULT_NAMES.name ? '' : ` Also set the option name to '${options.name}'.`;
  note(
    `Set NUTHATCH_POSTGRES_URL, or the option url of followPostgres, to this URL, with the role's password in place of PASSWORD.${name}`,
    [urlOf(options.role, 'PASSWORD', address)],
  );
  return planOf(sections);
}

export function planOf(sections: readonly Section[]): SetupPlan {
  const kind = isComplete(sections) ? 'complete' : 'incomplete';
  return { kind, script: scriptOf(sections), remarks: remarksOf(sections) };
}

function isComplete(sections: readonly Section[]): boolean {
  return sections.every(({ kind }) => kind === 'note');
}

/** Returns what ServerRules finds, apart from the mistakes that the script has statements for. */
function otherObstacles(status: ServerStatus): string[] {
  const repaired: ServerStatus = {
    ...status,
    walLevel: 'logical',
    publication: 'complete',
    mayReplicate: true,
  };
  return new ServerRules().obstacles(repaired, '');
}
