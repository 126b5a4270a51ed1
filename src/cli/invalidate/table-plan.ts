/** Finds the tags that `nuthatch invalidate --table` deletes. It does not connect to PostgreSQL, but uses the names that the readers have stored. */
import { shownValue } from '../../admin/text/safe-text.js';
import { listed } from '../../admin/text/wording.js';
import type { Cache } from '../../client/index.js';
import { ALL, narrowestFirst, widenedToTables } from '../../postgres/catalog/tags.pure.js';
import { readSummaries, recordIn } from '../../postgres/summary/summary-reader.js';
import { tablesOf, tagsOfFollower } from '../caches/followed-values.js';
import type { InvalidateOptions } from './invalidate-options.js';

const NO_FOLLOWER =
  'This cache has never followed PostgreSQL, or has been cleared since. Check --url, --prefix and the database number.';

export interface TablePlan {
  /** The followers that may have values of the tables. */
  readonly followers: readonly string[];
  /** The tags, in the order in which they must be deleted. */
  readonly steps: readonly string[][];
  /** These say what has been deleted afterwards. */
  readonly sentences: readonly string[];
}

export async function planForTables(
  { tables: typed, prefix }: InvalidateOptions,
  followers: readonly string[],
  caches: readonly Cache[],
): Promise<TablePlan | { readonly problems: readonly string[] }> {
  if (followers.length === 0) return { problems: [NO_FOLLOWER] };
  const { reached, caveats } = await followersInReach(followers, prefix, caches);
  if (reached.length === 0) return { problems: caveats };
  const names = new Set<string>();
  const nameless: string[] = [];
  const tagsByFollower = new Map<string, string[]>();
  for (const follower of reached) {
    const tables = [...(await tablesOf(follower, caches))];
    const meant = tables.filter(([, name]) => typed.some((one) => canMean(one, name)));
    for (const [, name] of meant) names.add(name);
    if (meant.length > 0) tagsByFollower.set(follower, widenedToTables(meant.map(([oid]) => `${oid}`)));
    if (tables.length > 0) continue;
    nameless.push(`'${follower}'`);
    tagsByFollower.set(follower, [ALL]);
  }
  const unknown = typed.filter((one) => ![...names].some((name) => canMean(one, name)));
  if (unknown.length > 0)
    return {
      problems: [...(nameless.length > 0 ? [lacksNames(nameless)] : unknown.map(isNotFollowed)), ...caveats],
    };

  const steps = stepsOf(tagsByFollower);
  const sentences = [
    `Deleted the values that depend on ${listed([...names].sort())}, and all values with maxAge.`,
  ];
  if (nameless.length > 0)
    sentences.push(
      `Deleted all values of ${listed(nameless)}, because the cache lacks the names of those tables.`,
    );
  return { followers: [...tagsByFollower.keys()], steps, sentences: [...sentences, ...caveats] };
}

/** Leaves out the followers of a cache whose prefix is longer or shorter. The scan finds them too, but their tags are out of reach. */
async function followersInReach(
  followers: readonly string[],
  prefix: string,
  caches: readonly Cache[],
): Promise<{ reached: string[]; caveats: string[] }> {
  const reached: string[] = [];
  const caveats = new Set<string>();
  for (const follower of followers) {
    const ownPrefix = await prefixOf(follower, caches);
    if (ownPrefix === undefined) caveats.add(isUnchecked(follower));
    if (ownPrefix === undefined || prefix.endsWith(ownPrefix)) reached.push(follower);
    else caveats.add(isElsewhere(prefix + follower, ownPrefix));
  }
  return { reached, caveats: [...caveats] };
}

function stepsOf(tagsByFollower: ReadonlyMap<string, string[]>): string[][] {
  const steps: string[][] = [];
  for (const [follower, tags] of tagsByFollower)
    for (const [at, step] of narrowestFirst(tags).entries())
      steps[at] = (steps[at] ?? []).concat(tagsOfFollower(follower, step));
  return steps;
}

/** Resolves to the option `prefix` of the follower's cache, or to undefined if no process has left a summary. The `keyPrefix` of a client may precede it. */
async function prefixOf(follower: string, caches: readonly Cache[]): Promise<string | undefined> {
  const readRecord = async (key: string): Promise<unknown> =>
    recordIn((await Promise.all(caches.map((cache) => cache.peek(key)))).find(Boolean)?.value);
  return (await readSummaries(follower, readRecord))[0]?.prefix;
}

/** A shell removes quotes, and the search path is unknown. So a name means every table that it matches, in any case and any schema. */
function canMean(typed: string, name: string): boolean {
  const [end, whole] = [typed, name].map((text) => `.${text.replaceAll('"', '').toLowerCase()}`);
  return whole.endsWith(end);
}

function isNotFollowed(typed: string): string {
  return `The cache follows no table ${shownValue(typed)}. It does not exist, or is not published. For a partition, pass its partitioned table, and for a view, pass the tables that it reads.`;
}

function isElsewhere(fullName: string, ownPrefix: string): string {
  const prefix = fullName.slice(0, fullName.indexOf(ownPrefix) + ownPrefix.length);
  return `A cache with another prefix follows PostgreSQL, and was left alone. To reach it, pass --prefix '${prefix}'.`;
}

function isUnchecked(follower: string): string {
  return `No process of '${follower}' has left a summary, so check that --prefix is exactly the prefix of its cache. Otherwise, its followed values stay.`;
}

function lacksNames(followers: readonly string[]): string {
  return `The cache lacks the names of the tables of ${listed(followers)}. No table is published, no process is reading the log, or the serializer has made the names unreadable. Pass --all instead.`;
}
