/** The followed reads of the model test, and their loaders. */
import assert from 'node:assert/strict';
import { setTimeout as sleep } from 'node:timers/promises';
import fc from 'fast-check';
import { z } from 'zod';
import { KeysFailed } from '#layers/client';
import type { DependsOn, FollowedCache, FollowedContext } from '#src/postgres/index.js';
import { assertExcused, type Caller, errorOf } from './command-base.js';
import { dependsOnOf, IDS, type Query, type Row } from './followed-database.js';
import type { FollowedModel, Load, Read } from './followed-model.js';
import { rarely, SHORT_TTL_MS, tags } from './options.js';
import type { World } from './world.js';

const FAILURE = 'The query has failed.';
const schema = z.object({ id: z.number() });

/**
 * The first query for each kind of key, which is the one that the `dependsOn` option names. A profile also reads the user's
 * team, and names it with `ctx.dependsOn`. A page gets the user's profile from a nested followed read. A tracked read names
 * nothing, and finds the team with a join.
 */
const queries: Readonly<Record<string, (id: number) => Query>> = {
  user: (id) => ({ table: 'users', where: ['id', id] }),
  profile: (id) => ({ table: 'users', where: ['id', id] }),
  page: () => ({ table: 'teams', where: ['id', 0] }),
  members: (id) => ({ table: 'users', where: ['team', id] }),
  aged: (id) => ({ table: 'users', where: ['age', id] }),
  teams: () => ({ table: 'teams' }),
  note: (id) => ({ table: 'notes', where: ['id', id] }),
};

export const FOLLOWED_KEYS = Object.keys(queries).flatMap((kind) => IDS.map((id) => `${kind}:${id}`));

/** Half of the calls concern a few keys, so that they meet. */
export const followedKey = fc.oneof(
  fc.constantFrom('user:1', 'profile:1', 'page:1', 'members:1'),
  fc.constantFrom(...FOLLOWED_KEYS),
);

const seldom = fc.nat(9).map((n) => n === 9);
export const readingShape = {
  tags,
  delayMs: fc.constantFrom(0, 0, 1, 4, 12),
  isShortLived: seldom,
  forceFresh: seldom,
  fails: seldom,
  hasGrace: rarely,
  isTracked: fc.boolean(),
};

type Reading = {
  [K in keyof typeof readingShape]: (typeof readingShape)[K] extends fc.Arbitrary<infer T> ? T : never;
};

const PLAINLY: Omit<Reading, 'isTracked'> = {
  tags: [],
  delayMs: 0,
  isShortLived: false,
  forceFresh: false,
  fails: false,
  hasGrace: false,
};

/** Reads one key with `getOrLoad`, or an array of keys with `getOrLoadMany`. */
export async function readFollowed(
  world: World,
  model: FollowedModel,
  wanted: string | readonly string[],
  drawn: Reading & Omit<Caller, 'isAwaited'>,
): Promise<Read[]> {
  const keys = [...new Set([wanted].flat())];
  const view = world.view(drawn.cache, 0);
  const root = model.follow()[drawn.cache];
  const { isTracked } = drawn;
  if (isTracked) model.database.trackFor(root);
  const prefix = keys[0].replace(/\d+$/, '');
  const part = drawn.depth > 0 && keys.every((key) => key.startsWith(prefix)) ? prefix : '';
  const partTags = part === '' ? [] : view.setup.tags[1];
  const followed = part === '' ? root : root.part<unknown>(part, { schema, tags: partTags, name: 'typed' });
  const names = keys.map((key) => (part === '' ? key : Number(key.slice(part.length))));
  const reads = new Map<string, Read>();

  const load = async (name: string | number, context: FollowedContext): Promise<unknown> => {
    const running: Load = {
      id: model.loads.length,
      read: reads.get(part + name) as Read,
      start: world.tick(),
      version: model.database.version + 1,
      tags: [...view.tags, ...partTags, ...drawn.tags],
      cacheTags: view.tags,
      inheritedTags: [],
      isShortLived: drawn.isShortLived,
      isTracked,
      isAfterFault: world.isDisturbed || world.crowded.size > 0 || model.wasFilled,
      observations: [],
    };
    model.loads.push(running);
    const rows = await runQueries(model, running, part + name, context, root);
    if (drawn.delayMs > 0) await sleep(drawn.delayMs);
    const isAbsent = rows.length === 0 && (part + name).startsWith('user:');
    running.result = drawn.fails ? 'error' : isAbsent ? 'not found' : running.id;
    if (drawn.fails) return new Error(FAILURE);
    return isAbsent ? context.notFound() : { id: running.id };
  };

  const { call, result, error } = await world.call({ ...view, part }, [], async (started) => {
    const { current: isTrusted } = root.stats();
    const { sync, visibleVersion } = model;
    for (const key of keys)
      reads.set(key, { call: started, key, sync, visibleVersion, isTrusted, isForced: drawn.forceFresh });
    const options = {
      tags: drawn.tags,
      forceFresh: drawn.forceFresh,
      onOutcome: started.onOutcome,
      ...(drawn.isShortLived && { ttl: SHORT_TTL_MS }),
      ...(drawn.hasGrace && { staleWhileRevalidate: '1h' as const, staleIfError: '1h' as const }),
    };
    const dependsOn = (name: string | number): DependsOn => dependsOnOf(queryOf(part + name));
    if (typeof wanted === 'string') {
      const loadOne = async (context: FollowedContext): Promise<unknown> => {
        const value = await load(names[0], context);
        if (value instanceof Error) throw value;
        return value;
      };
      return [
        await followed.getOrLoad(
          names[0],
          loadOne,
          isTracked ? options : { ...options, dependsOn: dependsOn(names[0]) },
        ),
      ];
    }
    return followed.getOrLoadMany(
      names,
      async (missing, context) =>
        new Map(
          await Promise.all(
            missing.map(async (name) => [name, await load(name, context.for(name))] as const),
          ),
        ),
      isTracked ? options : { ...options, dependsOn },
    );
  });

  const isRemembered = (failure: unknown): boolean =>
    view.setup.errorTtl === '1m' && Object(failure).code === 'LOAD_FAILED';
  const values = error instanceof KeysFailed ? error.values : result;
  for (const [at, read] of [...reads.values()].entries()) {
    const [failure, outcomes] = [errorOf(error, names[at]), call.outcomes.get(read.key) ?? []];
    assert.equal(outcomes.length, 1, `${read.key} has the outcomes [${outcomes}], and the error ${failure}`);
    [read.outcome, read.endMs] = [outcomes[0], performance.now()];
    if (failure === undefined) read.result = (values?.[at] as { id: number } | undefined)?.id ?? 'not found';
    else if (String(failure).includes(FAILURE) || isRemembered(failure)) read.result = 'error';
    else assertExcused(call, 'a followed read', failure);
    model.reads.push(read);
  }
  return [...reads.values()];
}

/** Pages and tracked keys are read singly, so that the keys of the batch keep their own dependencies. */
export async function readEverything(world: World, model: FollowedModel, cache: number): Promise<Read[]> {
  const tracked = FOLLOWED_KEYS.filter((key) => key.endsWith(`:${cache + 1}`));
  const singles = FOLLOWED_KEYS.filter((key) => key.startsWith('page:') || tracked.includes(key));
  const read = (keys: string | string[], isTracked: boolean): Promise<Read[]> =>
    readFollowed(world, model, keys, { ...PLAINLY, isTracked, cache, depth: 0 });
  const batch = FOLLOWED_KEYS.filter((key) => !singles.includes(key));
  const reads = [...singles.map((key) => read(key, tracked.includes(key))), read(batch, false)];
  return (await Promise.all(reads)).flat();
}

function queryOf(key: string): Query {
  const [kind, id] = key.split(':');
  return queries[kind](Number(id));
}

/** Runs the queries of a key, and returns the rows of the first one. */
async function runQueries(
  model: FollowedModel,
  load: Load,
  key: string,
  context: FollowedContext,
  followed: FollowedCache,
): Promise<Row[]> {
  // The loaders of the first cache share their pool with its cached queries.
  const isShared = load.isTracked && load.read.call.cache === 0;
  const pool = isShared ? model.pools.of(0, 'pool') : model.database.poolFor(load.isTracked);
  const select = async (query: Query): Promise<Row[]> => {
    const { rows, observation } = await model.database.select(query, pool);
    load.observations.push(observation);
    return rows;
  };
  const rows = await select(queryOf(key));
  const hasTeam = key.startsWith('profile:') && rows.length > 0;
  if (hasTeam && load.isTracked) {
    load.observations.push(...(await model.database.joinTeam(rows[0].id as number, pool)));
  } else if (hasTeam) {
    const team: Query = { table: 'teams', where: ['id', rows[0].team as number] };
    await select(team);
    context.dependsOn(dependsOnOf(team));
  }
  if (key.startsWith('page:')) {
    load.isNesting = true;
    const inner = key.replace('page', 'profile');
    // The inner value has a key of its own, and says which rows it contains. The page contains the same ones.
    const loadInner = async (nested: FollowedContext): Promise<number> => {
      const observations: Load['observations'] = [];
      await runQueries(model, { ...load, observations }, inner, nested, followed);
      return model.parts.push({ observations, tags: load.cacheTags }) - 1;
    };
    const options = load.isTracked ? {} : { dependsOn: dependsOnOf(queryOf(inner)) };
    const part = await followed.getOrLoad(`part:${inner}`, loadInner, options);
    load.observations.push(...model.parts[part].observations);
    load.inheritedTags.push(...model.parts[part].tags);
  }
  return rows;
}
