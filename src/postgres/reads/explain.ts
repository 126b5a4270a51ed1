/** Implements `followed.explain`. It shows the tags of a stored value as dependencies, and adds what this process knows about them. */

import type { AdapterApi } from '../../client/adapter-api.js';
import type { Explanation } from '../../client/index.js';
import type { Table } from '../catalog/catalog.pure.js';
import type { DependsOn } from '../catalog/dependencies.pure.js';
import { revealerFor } from '../catalog/digests.js';
import type { Follower } from '../follower/follower.js';
import { describeQuery } from '../pools/imprecise-queries.js';
import { meaningsOf, type TaggedRows, type TagMeanings } from './explain-tags.pure.js';

/**
 * What `followed.explain()` reports about a key, in addition to the fields of `cache.explain()`. Its `tags` leave out those that stand for
 * `dependsOn`.
 *
 * @example
 * const { dependsOn, reasons } = await followed.explain('orders:7');
 */
export interface FollowedExplanation extends Explanation {
  /**
   * The changes that invalidate the stored value, including those that it has inherited from the reads in its loader. An
   * example is `{ 'public.users': [{ id: ['7'] }], 'public.orders': true }`. Values are strings, text from `dependsOn` is also listed in lower
   * case. The cache has only a keyed digest of each value, which starts with `#`, and is shown unless the value is part of the key, a small
   * integer, or one that this process has loaded recently. A table is also `true` if each of its updates and deletes counts.
   *
   * It is `'unfollowed'` if the value is cached for a second at most, and `'unknown'` if there is no fresh value, or its
   * dependencies cannot be read.
   */
  readonly dependsOn: DependsOn | 'unfollowed' | 'unknown';
  /**
   * Why the value may depend on whole tables, or why `dependsOn` is a string. Reasons are not stored with the value, so these
   * are the mistakes and the imprecise queries that the loads of this process have found for the same tables, or else the
   * possible causes.
   */
  readonly reasons: readonly string[];
}

type Dependencies = Pick<FollowedExplanation, 'dependsOn' | 'reasons'>;

const BEHIND =
  'This process is not following PostgreSQL at the moment, so its reads do not use the stored value.';
const NO_VALUE =
  'The key has no fresh value, or its server has not listed the tags of that value. A value that is not followed is gone within a second, and stats().impreciseQueries lists the queries that cause this. One that was read with maxAge has no dependencies, and is stored under another key.';
const AGED = 'The value is built from one that was read with maxAge, and expires together with that one.';
const NO_CATALOG = 'The definitions of the tables are unavailable, or have just changed.';
const NOT_FOLLOWED =
  'The value has no dependencies, depends on a table that is not followed, or was loaded while the definitions of the tables were changing.';

/** @param values The part of the cache that holds the trusted values. */
export async function explain(
  follower: Follower,
  values: AdapterApi,
  key: string | number,
): Promise<FollowedExplanation> {
  await follower.starting();
  const explanation = await values.cache.explain(key as string);
  const behind = follower.isTrusted() ? [] : [BEHIND];
  const { tags = 'unknown' } = explanation;
  if (tags === 'unknown') return { ...explanation, dependsOn: 'unknown', reasons: [...behind, NO_VALUE] };
  const { keys, name, secret } = follower.around;
  const meanings = meaningsOf(tags, name, keys.tagPrefix, revealerFor(explanation.name, secret));
  const { dependsOn, reasons } = await dependenciesOf(follower, meanings);
  return {
    ...explanation,
    tags: meanings.others,
    dependsOn,
    reasons: [...behind, ...reasons, ...(meanings.isAged ? [AGED] : [])],
  };
}

async function dependenciesOf(
  follower: Follower,
  { tables, departures, isUnfollowed }: TagMeanings,
): Promise<Dependencies> {
  const catalog = await follower.catalog.current();
  const reasonsFor = (table: Table | undefined, otherwise: string): string[] => {
    const queries = follower.imprecise.list().filter((query) => query.table === table?.name);
    const known = [...follower.catalog.mistakesOf(table), ...queries.map(describeQuery)];
    return known.length > 0 ? known : [otherwise];
  };
  if (isUnfollowed) return { dependsOn: 'unfollowed', reasons: reasonsFor(undefined, NOT_FOLLOWED) };
  if (catalog === undefined) return { dependsOn: 'unknown', reasons: [NO_CATALOG] };
  const dependsOn: Record<string, TaggedRows> = {};
  const reasons: string[] = [];
  for (const [oid, rows] of tables) {
    const table = catalog.owner(oid);
    if (table?.oid !== oid) return { dependsOn: 'unknown', reasons: [NO_CATALOG] };
    dependsOn[table.name] = departures.has(oid) || rows === true || inColumnOrder(table, rows);
    if (dependsOn[table.name] === true) reasons.push(...reasonsFor(table, wholeTable(table)));
  }
  return { dependsOn, reasons };
}

function inColumnOrder({ keys, lookups }: Table, conditions: Exclude<TaggedRows, true>): TaggedRows {
  return [...keys.keys(), ...lookups.keys()].flatMap((column) =>
    conditions.filter((one) => Object.hasOwn(one, column)),
  );
}

function wholeTable({ name, keys }: Table): string {
  const effect = `The value depends on the whole table ${name}`;
  if (keys.size === 0) return `${effect}, which has no column by which a value can depend on single rows.`;
  return `${effect}. Either a query, dependsOn or a read in its loader asks for that, names none of the columns whose old value is in the log (${[...keys.keys()].join(', ')}), passes null for a nullable one, or lists more values than fit into the tags of one value.`;
}
