/**
 * Runs `nuthatch invalidate`. It calls the methods of a cache, so it works on every kind of server, and gives the same
 * guarantees as one call in the application.
 */
import { escaped } from '../../admin/text/safe-text.js';
import { counted } from '../../admin/text/wording.js';
import { behindBarriers } from '../../client/command-api.js';
import { type Cache, ClientError } from '../../client/index.js';
import { hostTime, isDenied, pause } from '../../engines/index.js';
import { RESULTS } from '../../postgres/catalog/tags.pure.js';
import { HELD_MS } from '../../postgres/channel/deliveries.pure.js';
import { QUERY_FORMAT, WITNESS_FORMAT } from '../../postgres/queries/stored-results.pure.js';
import { FollowedValues, tagsOfFollower } from '../caches/followed-values.js';
import { Caches, repeatedPrefixNote, reportFailure } from '../caches/open-caches.js';
import { ExitCode } from '../exit-codes.js';
import type { InvalidateOptions } from './invalidate-options.js';
import { planForTables } from './table-plan.js';

/** The number of calls that are in flight together. It is well below the limit of a connection. */
const CALLS_AT_ONCE = 1_000;

const FOLLOWED_FAILURE = [
  'The values of the cache itself were invalidated, but those of nuthatch/postgres may still be stale.',
  'If your application does not use nuthatch/postgres, pass --no-followed.',
].join(' ');

type Names = Pick<InvalidateOptions, 'keys' | 'tags' | 'starts'>;

/** The number of entries that were found for the keys, and for each beginning of keys. */
interface Found {
  readonly keys: number;
  readonly starts: readonly number[];
}

export async function invalidate(options: InvalidateOptions): Promise<ExitCode> {
  const caches = new Caches(options);
  let failure = 'The invalidation was not acknowledged, so the cache may still have stale values.';
  try {
    const targets = await caches.connect();
    if (options.tables.length > 0) return await invalidateTables(targets, options);
    // The scan for followed values can take long, so the other values do not wait for it.
    const [found] = await invalidateTogether(targets, [options], options);
    report(found, options);
    failure = FOLLOWED_FAILURE;
    const followed = options.findsFollowed ? await invalidateFollowed(targets, options) : 0;
    // A tag or the beginning of a key can cover a witness.
    if (options.mayBeFollowed && options.tags.length + options.starts.length > 0)
      await untilWitnessesAreRead();
    if (followed === 0) noteUnmatched(found, options);
    return ExitCode.OK;
  } catch (error) {
    if (!(error instanceof ClientError)) throw error;
    return reportFailure(failure, error, options);
  } finally {
    await caches.close();
  }
}

/** Resolves to the number of followed values that were found. */
async function invalidateFollowed(targets: readonly Cache[], options: InvalidateOptions): Promise<number> {
  const values = await FollowedValues.find(targets, options.timeoutMs).catch(noteDenial);
  if (values === undefined) return 0;
  const { followers, tags } = values;
  if (followers.length === 0) return 0;
  const byKey = { keys: values.keysFor(options.keys), tags: [], starts: values.keysFor(options.starts) };
  // The given names are invalidated again, because their values may have been rebuilt from followed ones in the meantime.
  const [found] = await invalidateTogether(
    targets,
    [byKey, { keys: [], tags, starts: [] }, options],
    options,
  );
  const count = found.starts.reduce((total, each) => total + each, found.keys);
  const names = followers.map((name) => `'${name}'`).join(', ');
  print(`${verbOf(options)} ${counted(count, 'followed value')} of ${names}, and all values with maxAge.`);
  const given = [...options.keys, ...options.starts];
  const ofResults = followers.filter((name) => given.some((key) => isKeyOfResults(key, name)));
  if (ofResults.length > 0) await deleteResults(targets, ofResults, options);
  else if (count === 0) print('To delete the results of cached queries, pass --table or --all.');
  return count;
}

async function invalidateTables(targets: readonly Cache[], options: InvalidateOptions): Promise<ExitCode> {
  const values = await FollowedValues.find(targets, options.timeoutMs);
  const plan = await planForTables(options, values.followers, targets);
  if ('problems' in plan) {
    process.stderr.write(`${['Nothing was deleted.', ...plan.problems].map(escaped).join('\n')}\n`);
    return ExitCode.ERROR_REPLY;
  }
  const lists = [...plan.steps, values.tags].map((tags) => ({ keys: [], tags, starts: [] }));
  await invalidateTogether(targets, lists, options);
  for (const sentence of plan.sentences) print(sentence);
  await deleteResults(targets, plan.followers, options);
  return ExitCode.OK;
}

/**
 * Only the reader of the log can make the processes drop single results from their memory. Anybody else has to delete the witnesses
 * (see postgres/queries/clear-watch.ts), which ends all results.
 */
async function deleteResults(
  targets: readonly Cache[],
  followers: readonly string[],
  options: InvalidateOptions,
): Promise<void> {
  const tags = followers.flatMap((follower) => tagsOfFollower(follower, [RESULTS]));
  const starts = followers.map((follower) => `${follower}:${WITNESS_FORMAT}:witness`);
  await invalidateTogether(targets, [{ keys: [], tags, starts }], { ...options, kind: 'delete' });
  await untilWitnessesAreRead();
  print(
    'Deleted the results of all cached queries, because the processes cannot drop only some from their memory.',
  );
}

function isKeyOfResults(key: string, follower: string): boolean {
  return [QUERY_FORMAT, WITNESS_FORMAT].some((format) => key.startsWith(`${follower}:${format}:`));
}

/** After this time, no process serves a result from its memory unless it has read its witness again. */
function untilWitnessesAreRead(): Promise<void> {
  return pause(hostTime, HELD_MS);
}

/** A user with narrow permissions can delete the keys of the plain cache, so its scripts must not fail. */
function noteDenial(error: unknown): undefined {
  if (!isDenied(error)) throw error;
  process.stderr.write(`${FOLLOWED_FAILURE}\nThis user may not look for them: ${escaped(error.reply)}\n`);
}

/** Invalidates several lists of names as one call of the application would, and returns what was found for each list. */
async function invalidateTogether(
  targets: readonly Cache[],
  lists: readonly Names[],
  { kind }: InvalidateOptions,
): Promise<readonly Found[]> {
  let first: readonly Found[] | undefined;
  const round = async (): Promise<void> => {
    const found: Found[] = [];
    for (const names of lists) found.push(await invalidateIn(targets, names, kind));
    first ??= found;
  };
  const names = lists.flatMap(({ keys, tags, starts }) => [...keys, ...tags, ...starts]);
  await (targets.length === 1 && names.length === 1 ? round() : behindBarriers(targets, round));
  return first ?? [];
}

async function invalidateIn(
  targets: readonly Cache[],
  { keys, tags, starts }: Names,
  kind: InvalidateOptions['kind'],
): Promise<Found> {
  const sum = async (count: (cache: Cache) => Promise<number>): Promise<number> =>
    (await Promise.all(targets.map(count))).reduce((total, each) => total + each);
  const ofKeys = await sum(async (cache) =>
    kind === 'delete'
      ? cache.deleteMany(keys)
      : (await callEach(keys, (key) => cache.expire(key))).filter(Boolean).length,
  );
  const method = kind === 'delete' ? 'deleteByTag' : 'expireByTag';
  await Promise.all(targets.map((cache) => callEach(tags, (tag) => cache[method](tag))));
  const ofStarts: number[] = [];
  for (const start of starts)
    ofStarts.push(await sum((cache) => (start === '' ? cache.clear() : cache.deleteByPrefix(start))));
  return { keys: ofKeys, starts: ofStarts };
}

function report(found: Found, options: InvalidateOptions): void {
  const { prefix, keys, tags, starts } = options;
  const done = verbOf(options);
  if (keys.length > 0) print(`${done} ${counted(keys.length, 'key')} (${found.keys} found in the cache).`);
  if (tags.length > 0) print(`${done} the values of ${counted(tags.length, 'tag')}.`);
  for (const [at, start] of starts.entries()) {
    const name = prefix + start;
    print(`Deleted ${counted(found.starts[at], 'key')}${name === '' ? '' : ` with the prefix '${name}'`}.`);
  }
}

function noteUnmatched(found: Found, { prefix, keys, starts }: InvalidateOptions): void {
  if (keys.length > 0 && found.keys === 0) noteRepeatedPrefix(keys, prefix);
  for (const [at, start] of starts.entries()) if (found.starts[at] === 0) noteRepeatedPrefix([start], prefix);
}

function verbOf({ kind }: InvalidateOptions): string {
  return kind === 'delete' ? 'Deleted' : 'Expired';
}

function print(line: string): void {
  process.stdout.write(`${escaped(line)}\n`);
}

function noteRepeatedPrefix(names: readonly string[], prefix: string): void {
  const note = repeatedPrefixNote(names, prefix);
  if (note !== undefined) process.stderr.write(`${escaped(note)}\n`);
}

async function callEach<T>(names: readonly string[], call: (name: string) => Promise<T>): Promise<T[]> {
  const results: T[] = [];
  for (let at = 0; at < names.length; at += CALLS_AT_ONCE)
    results.push(...(await Promise.all(names.slice(at, at + CALLS_AT_ONCE).map(call))));
  return results;
}
