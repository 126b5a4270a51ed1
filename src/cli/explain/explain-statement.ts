/** Looks for a statement in the lists that the processes with cached queries leave in the cache. */
import { counted } from '../../admin/text/wording.js';
import { digestOf } from '../../postgres/catalog/digests.js';
import { statementsMatching } from '../../postgres/summary/comparable-text.pure.js';
import {
  keysOf,
  type ListedStatement,
  type ProcessSummary,
  parseStatements,
} from '../../postgres/summary/summary.pure.js';
import type { ReadRecord } from '../../postgres/summary/summary-reader.js';
import { groupsOf } from '../../postgres/summary/totals.pure.js';
import type { CacheTarget } from '../caches/cache-target.js';
import { NO_FOLLOWER, type Search, searchFollowers } from '../postgres/status-search.js';
import type { FoundStatement } from './explain-text.js';

const MAX_SHOWN = 10;
const NO_MATCH =
  'No process lists a cached query with this text, but one may exist nonetheless. Its result has no key that you could pass, so pass the SELECT statement, or a piece such as "from orders". A new statement can take a minute to be listed. To remove whatever depends on a table, run nuthatch invalidate --table NAME.';
const FUNCTIONS =
  'If a function reads a table that is not declared, changes of that table leave stale results. Add it to the option functions.';

interface Explained {
  readonly statements: readonly FoundStatement[];
  readonly notes: readonly string[];
}

interface Candidate extends ListedStatement {
  readonly follower: string;
  readonly process: ProcessSummary;
}

/** A key can have a space too, so this only decides what the report says first. */
export function looksLikeStatement(text: string): boolean {
  return /\s/.test(text);
}

export function explainStatement(text: string, target: CacheTarget): Promise<Explained> {
  return searchFollowers(target, async (search, readRecord) => {
    if (search.followers.length > 0 || search.notes.length > 0) return explainIn(search, readRecord, text);
    return { statements: [], notes: looksLikeStatement(text) ? [NO_FOLLOWER] : [] };
  });
}

async function explainIn(
  { followers, notes }: Search,
  readRecord: ReadRecord,
  text: string,
): Promise<Explained> {
  const candidates: Candidate[] = [];
  let omitted = 0;
  for (const { follower, processes } of followers)
    for (const process of processes) {
      // The lists can be large, so they are read one at a time, and only their matches are kept.
      const list = parseStatements(await readRecord(keysOf(follower).statements(process.id)));
      for (const match of statementsMatching(text, list.statements, digestOf))
        candidates.push({ ...match, follower, process });
      omitted += list.omitted;
    }
  const matches = statementsMatching(text, candidates, digestOf).sort((a, b) => b.served - a.served);
  if (matches.length === 0) {
    const gap =
      omitted > 0 ? `The processes have left ${counted(omitted, 'statement')} out of their lists.` : [];
    return { statements: [], notes: [NO_MATCH, gap, notes].flat() };
  }
  const groups = groupsOf(matches, ({ follower, id, reason, dependsOn, functions }) =>
    JSON.stringify([follower, id, reason, dependsOn, functions]),
  );
  const shown = groups.slice(0, MAX_SHOWN);
  const more = groups.length - shown.length;
  return {
    statements: shown.map(foundOf),
    notes: [
      more > 0 ? `This text matches ${counted(more, 'more statement')}. Pass a longer piece.` : [],
      'The counts are totals, and can be a minute old.',
      shown.some(([{ functions }]) => functions.length > 0) ? FUNCTIONS : [],
      [...new Set(shown.flatMap(([first]) => invalidationOf(first)))],
    ].flat(),
  };
}

function foundOf(group: readonly Candidate[]): FoundStatement {
  const [{ id, query, follower, reason, dependsOn, functions }] = group;
  const processes = group.map(({ process: { host, pid, program }, served, missed, passed }) => ({
    host,
    pid,
    program,
    served,
    missed,
    passed,
  }));
  return { id, query, follower, processes, reason, dependsOn, functions };
}

function invalidationOf({ process: { prefix }, dependsOn: [first] }: Candidate): string[] {
  if (first === undefined) return [];
  const flag = prefix === '' ? '--no-prefix' : `--prefix ${shellWord(prefix)}`;
  return [
    `To remove stale results, run this with the same connection flags: nuthatch invalidate ${flag} --table ${shellWord(first.table)}`,
  ];
}

/** The names come from the cache, and the command is meant to be pasted into a shell. */
function shellWord(word: string): string {
  return /^[\w:.-]+$/.test(word) ? word : `'${word.replaceAll("'", "'\\''")}'`;
}
