/**
 * Points out the tables that had better stay out of the cache, judging by their names and those of their columns. It is given only the tables that the script is
 * about to publish, so a table is not mentioned again once the user has decided either way.
 */
import type { Section } from '../catalog/sql-text.pure.js';
import { DEFAULT_NAMES, type Names, type SetupTable } from './facts.pure.js';

/** Each pattern is tested against the words of a name, with a space after each. */
const KINDS = [
  {
    words:
      /(token|password|passwd|secret|session|credential|jwk|\b(api|access|private|signing) ?key|\b(t?otp|mfa|vault))s? /,
    text: 'The names of these tables, or of their columns, suggest tokens, passwords or sessions, which everybody with access to the cache could read. Tables of settings often hold secrets too.',
  },
  {
    words: /\b(job|queue|outbox|pgboss|pgmq|graphile worker)s? /,
    text: 'The names of these tables suggest a job queue, whose writes would wait for the cache while its reads are hardly ever hits.',
  },
];
const SECRETS = 0;

export function suspectSections(tables: readonly SetupTable[], { name, role }: Names): Section[] {
  const found = KINDS.map(() => new Set<string>());
  for (const table of tables) {
    // A whole schema comes first, because that also covers its future tables.
    const suspect = [table.schema, table.name].find((one) => kindOf(one) !== -1);
    if (suspect !== undefined) found[kindOf(suspect)].add(argumentFor(suspect));
    else if (table.hasSecrets) found[SECRETS].add(argumentFor(table.name));
  }
  const excluded = found.flatMap((names) => [...names]);
  if (excluded.length === 0) return [];
  const command = [
    'npx nuthatch postgres setup "$DATABASE_URL"',
    ...(name === DEFAULT_NAMES.name ? [] : [`--name ${name}`]),
    ...(role === DEFAULT_NAMES.role ? [] : [`--role ${role}`]),
    `--exclude ${excluded.join(' ')}`,
  ];
  return [
    ...KINDS.flatMap(({ text }, at): Section[] =>
      found[at].size === 0 ? [] : [{ kind: 'note', text, lines: [[...found[at]].join(' ')] }],
    ),
    {
      kind: 'note',
      text: 'To keep them out, run the SQL of this command instead, or afterwards. Once they are published, they are not pointed out again.',
      lines: [command.join(' ')],
    },
  ];
}

function kindOf(name: string): number {
  const spaced = `${name} `.replace(/([a-z])([A-Z])/g, '$1 $2').replace(/[^a-z]+/gi, ' ');
  return KINDS.findIndex(({ words }) => words.test(spaced.toLowerCase()));
}

/** Anybody who can create a table chooses its name, so a `*` replaces all that could mean something to a shell, or to `--exclude`. */
function argumentFor(name: string): string {
  const pattern = name.replace(/\W+/g, '*');
  return pattern === name ? name : `'${pattern}'`;
}
