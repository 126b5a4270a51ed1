/** The commands of the model test that write and invalidate. */
import assert from 'node:assert/strict';
import { setTimeout as sleep } from 'node:timers/promises';
import fc from 'fast-check';
import { ClientError, type LoadContext } from '#layers/client';
import { assertExcused, type Caller, command, errorOf, keyIn, optionsOf } from './command-base.js';
import * as model from './key-model.js';
import {
  inPart,
  KEYS,
  key,
  keys,
  rarely,
  SHORT_TTL_MS,
  type Storing,
  storing,
  TAGS,
  tags,
} from './options.js';
import { type Call, isDenial, isNotAnInteger, type View, type World } from './world.js';

type Kind = 'delete' | 'expire';

const tag = fc.constantFrom(...TAGS);
const setAndInvalidation = fc.record({
  isOversized: rarely,
  kind: fc.constantFrom<Kind>('delete', 'expire'),
});
const LATER = Number.POSITIVE_INFINITY;
/** A value is deleted when one of its tags has been expired this often, retries included. */
const MANY_TAG_CHANGES = 4;

export const writeCommands = {
  set: fc.oneof(
    { arbitrary: command('set', { key, storing }, set), weight: 3 },
    // Random commands rarely queue up behind each other, and those that do are rarely too large.
    command(
      'sets and invalidations at once',
      { key, storing, pairs: fc.array(setAndInvalidation, { minLength: 1, maxLength: 2 }) },
      async (world, { pairs, ...drawn }) => {
        const first = set(world, drawn);
        const queued = pairs.flatMap(({ isOversized, kind }) => [
          set(world, { ...drawn, storing: { ...drawn.storing, kind: isOversized ? 'oversized' : 'object' } }),
          invalidate(world, drawn, kind),
        ]);
        await Promise.all([first, ...queued]);
      },
    ),
  ),

  setMany: command('setMany', { keys, storing }, setMany),

  delete: command('delete', { key }, (world, drawn) => invalidate(world, drawn, 'delete')),
  expire: command('expire', { key }, (world, drawn) => invalidate(world, drawn, 'expire')),

  deleteMany: command('deleteMany', { keys }, async (world, { cache, depth, keys, isAwaited }) => {
    const counted = isAwaited ? await countStored(world, cache, keys) : undefined;
    const view = world.view(cache, depth, keys);
    const names = keys.map((key) => keyIn(view, key));
    const { call, result, error } = await world.call(view, keys, () => view.cache.deleteMany(names));
    assertExcused(call, 'deleteMany', error);
    counted?.(result);
    for (const key of new Set(keys)) {
      recordInvalidation(world, call, key, 'deleteMany', model.invalidates('delete'));
      world.invalidated.keys.add(key);
    }
    // If the connection has no room for the barrier, the keys are deleted again.
    if (view.setup.hasSmallLimits) recordRepeats(world, call, keys, 2, model.invalidates('delete'));
  }),

  deleteByTag: command('deleteByTag', { tag }, (world, drawn) => invalidateTag(world, drawn, 'delete')),
  expireByTag: command('expireByTag', { tag }, (world, drawn) => invalidateTag(world, drawn, 'expire')),

  clear: command('clear', {}, (world, drawn) => clear(world, drawn, '')),
  deleteByPrefix: command(
    'deleteByPrefix',
    { prefix: fc.constantFrom('a', 'p:', 'q', '*', '\0', '\0tag:') },
    (world, drawn) => clear(world, drawn, drawn.prefix),
  ),

  increment: command(
    'increment',
    {
      key,
      tags,
      by: fc.constantFrom(1, 2, -1),
      isShortLived: fc.boolean(),
      isDelayed: fc.boolean(),
      skips: rarely,
    },
    async (world, { cache, depth, key, tags, by, isShortLived, isDelayed, skips }) => {
      const view = world.view(cache, depth, [key]);
      const options = {
        tags,
        ...(isShortLived && { ttl: SHORT_TTL_MS }),
        ...(isDelayed && { combineWithin: 2 }),
        ...(skips && { ifMissing: 'skip' }),
      };
      const increment = () => view.cache.increment(keyIn(view, key), by, options);
      const { call, result, error } = await world.call(view, [key], increment);
      if (skips && result === undefined && error === undefined)
        return recordSkipped(world, call, key, isDelayed);
      const entry = world.entryOf(view, 0, {
        kind: 'integer',
        tags,
        isShortLived,
        zeroTtl: undefined,
      }) as model.Entry;
      const outcome = isNotAnInteger(error) ? 'refused' : result;
      if (outcome === undefined) assertExcused(call, 'increment', error);
      const counts = model.increments(by, skips ? undefined : { ...entry, hasStaleWindow: false }, outcome);
      const step =
        outcome === undefined
          ? model.either(counts, model.unchanged, skips ? model.invalidates('delete') : model.unchanged)
          : racesWithTags(world, call, key, entry, counts);
      const text = `increment by ${by} with ${JSON.stringify(entry)} returned ${outcome ?? error}`;
      world.record(key, { ...call, orderedAt: call.start, isDelayed, tags: entry.tags, text, step });
    },
  ),

  writeThrough: command(
    'writeThrough',
    {
      key,
      storing,
      rowTags: tags,
      isNotFound: rarely,
      deletesTag: rarely,
      delayMs: fc.constantFrom(0, 2),
      fails: fc.nat(4).map((n) => n === 4),
    },
    async (world, { cache, depth, key, storing, rowTags, isNotFound, deletesTag, delayMs, fails }) => {
      const view = world.view(cache, depth, [key]);
      const { id, value, real } = world.newValue(storing);
      const entry = world.entryOf(view, isNotFound ? 'not found' : value, storing, rowTags);
      const load = { id, value: undefined, entry: fails ? undefined : entry };
      const failure = new Error('the database refused the write');
      let [begun, written] = [0, 0];
      const write = async (context: LoadContext): Promise<unknown> => {
        begun = world.tick();
        if (delayMs > 0) await sleep(delayMs);
        // The other cache deletes a tag that the value is about to get.
        if (deletesTag && rowTags.length > 0)
          await invalidateTag(
            world,
            { cache: cache === 0 ? 1 : 0, depth, isAwaited: true, tag: rowTags[0] },
            'delete',
          );
        written = world.tick();
        if (fails) throw failure;
        context.tags = rowTags;
        return isNotFound ? context.notFound() : real;
      };
      const writeThrough = () => view.cache.writeThrough(keyIn(view, key), write, optionsOf(storing));
      const { call, result, error } = await world.call(view, [key], writeThrough);
      assert.equal(error, fails ? failure : undefined);
      assert.equal(result, fails || isNotFound ? undefined : real);

      const begins = model.beginsWrite(load);
      const step = call.isTroubled ? model.either(begins, model.unchanged) : begins;
      world.record(key, { ...call, end: begun, orderedAt: call.start, text: 'writeThrough begins', step });
      const deletes = model.invalidates('delete');
      const ends: model.Step = (state) => {
        const hasRecentTag = world.engine.isRedis && world.tagChanges > 0 && Boolean(load.entry?.tags.length);
        const mayDelete =
          call.isTroubled || world.isContended(call, key) || hasRecentTag || world.wasResizing(call);
        return [...model.endsLoad(load, deletes)(state), ...(mayDelete ? deletes(state) : [])];
      };
      const text = `writeThrough ends with ${JSON.stringify(load.entry)}`;
      const ending = { ...call, start: written, isFollowUp: true };
      if (call.isTroubled) recordFailedWrite(world, ending, key, text, ends);
      else world.record(key, { ...ending, text, step: ends });
      world.invalidated.keys.add(key);
    },
  ),

  /** transaction-model.ts has the reads, and the other invalidations. */
  transaction: command(
    'transaction',
    { key, how: fc.constantFrom('delete', 'expire', 'set'), isNested: fc.boolean(), fails: fc.boolean() },
    async (world, { cache, depth, key, how, isNested, fails }) => {
      const view = world.view(cache, depth, [key]);
      const failure = new Error('the transaction has failed');
      let endedAt = 0;
      const change = (): Promise<unknown> =>
        how === 'set' ? view.cache.set(keyIn(view, key), 'uncommitted') : view.cache[how](keyIn(view, key));
      const work = async (): Promise<void> => {
        await (isNested ? view.cache.transaction(change) : change());
        endedAt = world.tick();
        if (fails) throw failure;
      };
      const { call, error } = await world.call(view, [key], () => view.cache.transaction(work));
      if (fails) assert.equal(error, failure);
      else assertExcused(call, 'transaction', error);
      const kind = how === 'expire' ? 'expire' : 'delete';
      const step = model.either(model.invalidates(kind), model.invalidates(world.wasFull ? 'delete' : kind));
      const text = `transaction with ${how}`;
      // The delete is sent some ticks after the function has ended, so it has no place in the order of the calls.
      if (call.isTroubled) recordInvalidation(world, fails ? { ...call, end: LATER } : call, key, text, step);
      else world.record(key, { ...call, start: endedAt, text, step });
      world.invalidated.keys.add(key);
    },
  ),

  part: command('part', { key, tags, storing }, async (world, { cache, key: drawn, tags, storing }) => {
    const parent = world.view(cache, 0);
    const { key, part: first } = inPart(drawn);
    assert.throws(() => parent.cache.part('p'), { code: 'ARGUMENT' });
    const part = parent.cache.part(first, { tags, ...optionsOf({ ...storing, tags }) });
    const view = { ...parent, cache: part, part: first, tags: [...parent.tags, ...tags] };
    const { value, real } = world.newValue(storing);
    const { call, error } = await world.call(view, [key], () => part.set(keyIn(view, key), real));
    recordSet(world, view, call, key, value, { ...storing, tags: [] }, error);
  }),
};

/** A skipped increment finds no counter, and then deletes the key. Another cache may write it in between. */
function recordSkipped(world: World, call: Call, key: string, isDelayed: boolean): void {
  const finds = model.reads(({ entry }) => typeof model.counterIn(entry)?.value !== 'number');
  const operation = { ...call, orderedAt: call.start, isDelayed };
  world.record(key, { ...operation, text: 'increment found no counter', step: finds });
  world.record(key, { ...operation, text: 'increment was skipped', step: model.invalidates('delete') });
}

export async function set(
  world: World,
  { cache, depth, key, storing }: Caller & { key: string; storing: Storing },
): Promise<void> {
  const view = world.view(cache, depth, [key]);
  const { value, real } = world.newValue(storing);
  const run = (): Promise<void> => view.cache.set(keyIn(view, key), real, optionsOf(storing));
  const { call, error } = await world.call(view, [key], run);
  recordSet(world, view, call, key, value, storing, error);
}

function recordSet(
  world: World,
  view: View,
  call: Call,
  key: string,
  value: model.Value,
  storing: Storing,
  error: unknown,
): void {
  assertExcused(call, 'set', error);
  const entry = world.entryOf(view, value, storing);
  const text = `set ${JSON.stringify(entry ?? 'a value that is not stored')}`;
  const step = racesWithTags(world, call, key, entry, model.stores(entry));
  world.invalidated.keys.add(key);
  if (call.isTroubled) recordFailedWrite(world, call, key, text, step);
  else world.record(key, { ...call, orderedAt: call.start, tags: entry?.tags, text, step });
  // A set that is replaced while it waits is never sent, so its size does not matter.
  if (entry !== undefined || call.isTroubled || world.isContended(call, key)) return;
  if (storing.zeroTtl === 'alone' && !view.setup.staleIfError) return;
  const isReported = world.errors.some(
    (event) => event.key === key && event.error instanceof ClientError && event.error.code === 'TOO_LARGE',
  );
  assert.ok(isReported, 'a value that is too large was not reported as TOO_LARGE');
}

/** A write that may have failed stores its value, or deletes the key, or does the one and then the other. */
function recordFailedWrite(world: World, call: Call, key: string, text: string, write: model.Step): void {
  const deletes = model.invalidates('delete');
  const end = world.setup.caches[call.cache].allowPending ? LATER : call.end;
  world.record(key, { ...call, end, text: `${text}, or fails`, step: model.either(write, deletes) });
  for (const _retry of [1, 2])
    world.record(key, { ...call, end, text: 'may delete', step: model.either(model.unchanged, deletes) });
}

/** On Redis, a value gets the states of its tags before it is stored, so a change in between invalidates it. */
function racesWithTags(
  world: World,
  call: Call,
  key: string,
  entry: model.Entry | undefined,
  step: model.Step,
): model.Step {
  return (state) => {
    const states = step(state);
    if (!world.engine.isRedis || !entry?.tags.length || !world.isContended(call, key)) return states;
    return [
      ...states,
      ...states.flatMap(model.either(model.invalidates('delete'), model.invalidates('expire'))),
    ];
  };
}

export async function setMany(
  world: World,
  { cache, depth, keys, storing }: Caller & { keys: readonly string[]; storing: Storing },
): Promise<void> {
  const view = world.view(cache, depth, keys);
  const values = new Map(keys.map((key) => [key, world.newValue(storing)]));
  const entries = new Map([...values].map(([key, { real }]) => [keyIn(view, key), real]));
  const { call, error } = await world.call(view, keys, () => view.cache.setMany(entries, optionsOf(storing)));
  for (const [key, { value }] of values)
    recordSet(world, view, call, key, value, storing, errorOf(error, keyIn(view, key)));
}

export async function invalidate(
  world: World,
  drawn: Caller & { key: string },
  kind: Kind,
  view = world.view(drawn.cache, drawn.depth, [drawn.key]),
): Promise<void> {
  const { key } = drawn;
  const { call, result, error } = await world.call(view, [key], () => view.cache[kind](keyIn(view, key)));
  assertExcused(call, kind, error);
  // Redis still has the values whose tags were deleted.
  const isUnknown = call.isTroubled || (result === true && world.engine.isRedis && world.tagChanges > 0);
  const kinds: Kind[] = world.wasFull ? [kind, 'delete'] : [kind];
  const step = model.either(...kinds.map((each) => model.invalidates(each, isUnknown ? undefined : result)));
  recordInvalidation(world, call, key, `${kind} returned ${result}`, step);
  world.invalidated.keys.add(key);
}

export async function invalidateTag(
  world: World,
  drawn: Caller & { tag: string },
  kind: Kind,
): Promise<void> {
  const { cache, depth, tag } = drawn;
  const view = world.view(cache, depth);
  if (world.isDenied(cache, `${kind}ByTag`)) return assertDenied(world, view, kind, tag);
  world.tagChanges++;
  const { call, error } = await world.call(view, KEYS, () => view.cache[`${kind}ByTag`](tag));
  world.tagInvalidations.push({ call, tag });
  assertExcused(call, `${kind}ByTag`, error);
  const repeats = repeatsOf(world, call);
  world.tagChanges += repeats;
  const mayDelete = world.tagChanges > MANY_TAG_CHANGES || call.isTroubled;
  const step = model.either(
    model.invalidatesTag(kind, tag),
    ...(mayDelete ? [model.invalidatesTag('delete', tag)] : []),
  );
  for (const key of KEYS) recordInvalidation(world, call, key, `${kind}ByTag ${tag}`, step, tag);
  recordRepeats(world, call, KEYS, repeats, step);
  world.invalidated.tags.add(tag);
}

/** A denied invalidation rejects, and changes nothing here. The later commands show that it disturbs nothing either. */
async function assertDenied(world: World, view: View, kind: Kind, tag: string): Promise<void> {
  const { call, error } = await world.call(view, KEYS, () => view.cache[`${kind}ByTag`](tag));
  assert.ok(isDenial(error) || call.isTroubled, `a denied ${kind}ByTag ended with ${error}`);
  world.invalidated.tags.add(tag);
}

async function clear(world: World, { cache, depth, isAwaited }: Caller, prefix: string): Promise<void> {
  const view = world.view(cache, depth);
  const { prefix: ofCache, hasRegion } = world.setup;
  const isInMemory = world.engine.storage(cache, false, ofCache).options.memory !== undefined && !hasRegion;
  if (ofCache + view.part + prefix === '' && !isInMemory) {
    const { error } = await world.call(view, [], () => view.cache.clear());
    return assert.match(String(error), /needs a prefix/);
  }
  const covered = KEYS.filter((key) => key.startsWith(view.part + prefix));
  const counted = isAwaited ? await countStored(world, cache, covered) : undefined;
  const run = () => (prefix === '' ? view.cache.clear() : view.cache.deleteByPrefix(prefix));
  const { call, result, error } = await world.call(view, covered, run);
  assert.ifError(error);
  counted?.(result);
  const deletes = model.invalidates('delete');
  for (const key of covered) {
    world.record(key, { ...call, text: `clear ${JSON.stringify(view.part + prefix)}`, step: deletes });
    // The load leases end before the scan begins, so a key that has not been deleted yet can be loaded again.
    world.record(key, {
      ...call,
      text: 'may void the loads',
      step: model.either(model.unchanged, model.voidsLoads),
    });
    // A scan may find a key twice. On Redis it also removes the tags, and with them values that were just stored.
    world.record(key, { ...call, text: 'may delete', step: model.either(model.unchanged, deletes) });
    world.invalidated.keys.add(key);
  }
  recordRepeats(world, call, covered, repeatsOf(world, call), deletes);
}

/**
 * How often a call to all shards may be repeated. Few values are stored during one call, so two repeats explain all.
 */
function repeatsOf(world: World, call: Call): number {
  return world.wasResizing(call) ? 2 : 0;
}

function recordRepeats(
  world: World,
  call: Call,
  keys: readonly string[],
  count: number,
  step: model.Step,
): void {
  const repeat = { ...call, text: 'may run again', step: model.either(model.unchanged, step) };
  for (const key of keys) for (let i = 0; i < count; i++) world.record(key, { ...repeat });
}

/** An invalidation that was retried may take effect twice, and with `allowPending` after its call has resolved. */
function recordInvalidation(
  world: World,
  call: Call,
  key: string,
  text: string,
  step: model.Step,
  tag?: string,
): void {
  if (!call.isTroubled) {
    world.record(key, { ...call, ...(tag === undefined ? { orderedAt: call.start } : { tag }), text, step });
    return;
  }
  const end = world.setup.caches[call.cache].allowPending ? LATER : call.end;
  world.record(key, {
    ...call,
    ...(tag !== undefined && { tag }),
    end,
    text: `${text}, after a failure`,
    step,
  });
  world.record(key, { ...call, end, text: `${text}, retried`, step: model.either(model.unchanged, step) });
}

/** Returns a function that checks the number of deleted keys, if nothing else can change it. */
async function countStored(
  world: World,
  cache: number,
  keys: readonly string[],
): Promise<((count: number | undefined) => void) | undefined> {
  // Waiting would end all concurrency, so it is only done if there is none.
  if (world.isDisturbed || world.isBusy || world.isResizing) return undefined;
  await world.settle();
  const peeked = await Promise.all([...new Set(keys)].map((key) => world.caches[cache].peek(key)));
  const stored = peeked.filter((one) => one !== undefined);
  const least = stored.filter(({ state, ms }) => state === 'fresh' && ms > SHORT_TTL_MS).length;
  // Values whose tags were deleted stay in Redis until they expire, and are counted.
  const most = world.engine.isRedis && world.tagChanges > 0 ? keys.length : stored.length;
  return (count = -1) =>
    assert.ok(count >= least && count <= most, `${count} keys were deleted, not ${least} to ${most}`);
}
