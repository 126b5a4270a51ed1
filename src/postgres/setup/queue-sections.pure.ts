/**
 * Points out the tables that look like job queues, which are slower with the cache. It is given only the tables that the script is about to
 * publish, so a table is not mentioned again once the user has decided either way.
 */
import type { Section } from '../catalog/sql-text.pure.js';
import { DEFAULT_NAMES, type Names, type SetupTable } from './facts.pure.js';

/** It is tested against the words of a name, with a space after each. */
const QUEUE = /\b(job|queue|outbox|pgboss|pgmq|graphile worker)s? /;

export function queueSections(tables: readonly SetupTable[], { name, role }: Names): Section[] {
  // A whole schema comes first, because that also covers its future tables.
  const queues = tables.flatMap((table) => [table.schema, table.name].find(isQueue) ?? []);
  const excluded = [...new Set(queues.map(argumentFor))];
  if (excluded.length === 0) return [];
  const command = [
    'npx nuthatch postgres setup "$DATABASE_URL"',
    ...(name === DEFAULT_NAMES.name ? [] : [`--name ${name}`]),
    ...(role === DEFAULT_NAMES.role ? [] : [`--role ${role}`]),
    `--exclude ${excluded.join(' ')}`,
  ];
  return [
    {
      kind: 'note',
      text: 'The names of some tables suggest a job queue, whose writes would wait for the cache while its reads are hardly ever hits. To keep them out, run the SQL of this command instead, or afterwards. Once they are published, they are not pointed out again.',
      lines: [command.join(' ')],
    },
  ];
}

function isQueue(name: string): boolean {
  const spaced = `${name} `.replace(/([a-z])([A-Z])/g, '$1 $2').replace(/[^a-z]+/gi, ' ');
  return QUEUE.test(spaced.toLowerCase());
}

/** Anybody who can create a table chooses its name, so a `*` replaces all that could mean something to a shell, or to `--exclude`. */
function argumentFor(name: string): string {
  const pattern = name.replace(/\W+/g, '*');
  return pattern === name ? name : `'${pattern}'`;
}
