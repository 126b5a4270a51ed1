/** Runs `nuthatch explain`. It calls `cache.explain` for each name that the key can have, on each server that can hold it. */

import { unicode } from '../../admin/text/bytes-text.js';
import { escaped, escapedJson } from '../../admin/text/safe-text.js';
import { scanNames } from '../../client/command-api.js';
import { type Cache, ClientError, type Explanation, type Peeked } from '../../client/index.js';
import { isDenied } from '../../engines/index.js';
import { revealerFor } from '../../postgres/catalog/digests.js';
import { tableNamesIn } from '../../postgres/catalog/table-names.pure.js';
import { meaningsOf } from '../../postgres/reads/explain-tags.pure.js';
import { secretOfReader } from '../../postgres/setup/reader-secret.js';
import type { CacheTarget } from '../caches/cache-target.js';
import { type FollowedKey, FollowedValues } from '../caches/followed-values.js';
import { Caches, repeatedPrefixNote, reportFailure } from '../caches/open-caches.js';
import { ExitCode } from '../exit-codes.js';
import { explainStatement, looksLikeStatement } from './explain-statement.js';
import { type Dependency, type Entry, type Report, reportText } from './explain-text.js';

const MAX_SIMILAR_NAMES = 5;

export interface ExplainOptions extends CacheTarget {
  readonly key: string;
  /** True if no prefix was passed, so that `key` cannot be looked up as a key. */
  readonly isOnlyStatement: boolean;
  /** False if the keys of the servers must not be scanned. */
  readonly scans: boolean;
  readonly showsValue: boolean;
  readonly isJson: boolean;
}

export async function explain(options: ExplainOptions): Promise<ExitCode> {
  const caches = new Caches(options);
  try {
    const report = options.isOnlyStatement
      ? await reportOnStatement(options)
      : await reportOn(await caches.connect(), options);
    process.stdout.write(options.isJson ? `${escapedJson(JSON.stringify(report))}\n` : reportText(report));
    return ExitCode.OK;
  } catch (error) {
    if (!(error instanceof ClientError)) throw error;
    return reportFailure(
      options.isOnlyStatement ? 'The statements could not be read.' : 'The key could not be read.',
      error,
      options,
    );
  } finally {
    await caches.close();
  }
}

async function reportOnStatement(options: ExplainOptions): Promise<Report> {
  const { statements, notes } = await explainStatement(options.key, options);
  const asKey = statements.length > 0 ? [] : ['To look this text up as a key, pass --prefix or --no-prefix.'];
  return { key: options.key, entries: [], statements, notes: [...notes, ...asKey] };
}

async function reportOn(targets: readonly Cache[], options: ExplainOptions): Promise<Report> {
  const { key, scans, timeoutMs } = options;
  const followed = scans ? await FollowedValues.find(targets, timeoutMs).catch(noteDenial) : undefined;
  const places = [undefined, ...(followed?.placesOf([key]) ?? [])];
  const read = await Promise.all(
    targets.flatMap((cache) =>
      places.map(async (place) => [await cache.explain(place?.key ?? key), place] as const),
    ),
  );
  const entries: Entry[] = [];
  for (const [explanation, place] of read) {
    const { atNode, tags = 'unknown' } = explanation;
    if (atNode instanceof Error) throw atNode;
    if (atNode === 'nothing') continue;
    const translated =
      tags === 'unknown' ? { tags } : await translate(explanation.name, tags, targets, followed);
    entries.push({
      ...entryOf(explanation, atNode, options.showsValue),
      ...followerOf(place),
      ...translated,
    });
  }
  if (entries.length > 0) return { key, entries, notes: notesOn(entries, targets) };
  const names = read.map(([{ name }]) => name);
  return reportOnMissingKey(names, targets, followed, options);
}

/** No server has a value under any of the `names`, so the key may be part of a statement. */
async function reportOnMissingKey(
  names: readonly string[],
  targets: readonly Cache[],
  followed: FollowedValues | undefined,
  options: ExplainOptions,
): Promise<Report> {
  const { key, scans } = options;
  const isStatement = looksLikeStatement(key);
  const { statements, notes } =
    followed || (scans && isStatement) ? await explainStatement(key, options) : { statements: [], notes: [] };
  const ofKey =
    isStatement && statements.length > 0 ? [] : await whyMissing(names, targets, followed, options);
  return {
    key,
    entries: [],
    ...(statements.length > 0 && { statements }),
    notes: isStatement ? [...notes, ...ofKey] : [...ofKey, ...notes],
  };
}

function entryOf(
  { name, engine, place, ageMs, builtFrom }: Explanation,
  { state, ms, value }: Peeked,
  showsValue: boolean,
): Omit<Entry, 'tags'> {
  const bytes = value as Uint8Array | undefined;
  return {
    name,
    server: place?.primary ?? engine,
    ...(place && { slot: place.slot, shard: place.shard }),
    state,
    ...(Number.isFinite(ms) && { [state === 'fresh' ? 'freshForMs' : 'staleForMs']: Math.round(ms) }),
    ...(ageMs !== undefined && { ageMs }),
    ...(builtFrom !== undefined && { builtFrom }),
    ...(bytes === undefined ? { isNotFound: true } : { bytes: bytes.length }),
    ...(showsValue && bytes !== undefined && { value: unicode(bytes) }),
  };
}

function followerOf(place: FollowedKey | undefined): Pick<Entry, 'follower' | 'maxAgeMs' | 'isBrief'> {
  if (place === undefined) return {};
  const [kind, ms] = place.set.split(':');
  return {
    follower: place.follower,
    ...(kind === '-aged' && { maxAgeMs: Number(ms) }),
    ...(kind === '-brief' && { isBrief: true }),
  };
}

/** Replaces the tags of all followers by dependencies. A plain value has such tags too if its loader has read followed values. */
async function translate(
  key: string,
  shown: readonly string[],
  targets: readonly Cache[],
  followed: FollowedValues | undefined,
): Promise<Pick<Entry, 'tags' | 'dependsOn' | 'isBrief' | 'isAged'>> {
  let tags = shown;
  let flags = {};
  const dependsOn: Dependency[] = [];
  for (const { name, tagPrefix, namesKey, records: start } of followed?.divisions ?? []) {
    const hasKeyedTags = tags.some((tag) => tag.includes(` ${tagPrefix}`) && /=.*=#/.test(tag));
    const reveal = revealerFor(key, hasKeyedTags ? await secretAt(start, targets) : undefined);
    const { tables, departures, isUnfollowed, isAged, others } = meaningsOf(tags, name, tagPrefix, reveal);
    tags = others;
    flags = { ...flags, ...(isUnfollowed && { isBrief: true }), ...(isAged && { isAged }) };
    if (tables.size === 0) continue;
    const names = tableNamesIn(await textAt(namesKey, targets));
    for (const [oid, rows] of tables)
      dependsOn.push({ oid, table: names.get(oid), rows, hasAllUpdates: departures.has(oid) });
  }
  return { tags, ...flags, ...(dependsOn.length > 0 && { dependsOn }) };
}

/** Only somebody who may log in to the database gets the secret of a follower, whose records begin with `start`. */
async function secretAt(start: string, targets: readonly Cache[]): ReturnType<typeof secretOfReader> {
  const url = process.env['NUTHATCH_POSTGRES_URL']?.trim();
  if (!url) return undefined;
  // A serializer may have put quotes or a header around the string.
  return secretOfReader(url, async (record) => /[\w+/]{80}/.exec(await textAt(start + record, targets))?.[0]);
}

async function textAt(key: string, targets: readonly Cache[]): Promise<string> {
  const records = await Promise.all(targets.map((cache) => cache.peek<Uint8Array>(key)));
  return records.map((record) => Buffer.from(record?.value ?? []).toString('latin1')).join();
}

function notesOn(entries: readonly Entry[], targets: readonly Cache[]): string[] {
  const unnamed = entries.flatMap(({ dependsOn = [] }) => dependsOn).find(({ table }) => table === undefined);
  const hasDigests = entries.some(({ dependsOn }) => JSON.stringify(dependsOn ?? []).includes('"#'));
  return [
    hasDigests
      ? 'A value that begins with # is a digest, because the cache does not have the values of rows. If NUTHATCH_POSTGRES_URL is set and the application is running, small integers and parts of the key are shown instead.'
      : [],
    unnamed === undefined
      ? []
      : `The names of the tables are not in the cache, or the serializer has made them unreadable. To look one up, run SELECT ${unnamed.oid}::regclass in the database.`,
    targets.length > 1 ? 'An application with independent servers reads each key from only one of them.' : [],
  ].flat();
}

/** @param tried The names that have no entry, beginning with the plain one. A scan can still list them, as while they are loaded. */
async function whyMissing(
  tried: readonly string[],
  targets: readonly Cache[],
  followed: FollowedValues | undefined,
  { key, prefix, timeoutMs }: ExplainOptions,
): Promise<string[]> {
  const similar: string[] = [];
  const onName = (name: string): void => {
    if (similar.length < MAX_SIMILAR_NAMES && ![...tried, ...similar].includes(name)) similar.push(name);
  };
  if (followed !== undefined)
    await Promise.all(targets.map((cache) => scanNames(cache, key, timeoutMs, onName).catch(noteDenial)));
  return [
    looksLikeStatement(key)
      ? `There is no key '${tried[0]}', but the results of cached queries are stored under other names.`
      : `Nothing is stored under '${tried[0]}'. The value may have been invalidated, have expired or been evicted, or never have been stored.`,
    repeatedPrefixNote([key], prefix) ??
      (similar.length > 0
        ? `The server has ${similar
            .sort()
            .map((name) => `'${name}'`)
            .join(', ')}. Check --prefix, and write the key with the prefixes of its parts.`
        : 'If you expected a value, check --prefix and the database number, and write the key with the prefixes of its parts.'),
    followed === undefined
      ? 'The values of nuthatch/postgres were not looked for, and neither were its cached queries.'
      : [],
    followed?.followers.length
      ? 'There is no followed value either. One that cannot be followed is cached for a second at most, and the application warns about the cause.'
      : [],
  ].flat();
}

/** A user with narrow permissions can still explain the keys of the plain cache. */
function noteDenial(error: unknown): undefined {
  if (!isDenied(error)) throw error;
  process.stderr.write(
    `This user may not scan the keys. Pass --no-followed to skip that. ${escaped(error.reply)}\n`,
  );
}
