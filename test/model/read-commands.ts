/** The commands of the model test that read and load. */
import assert from 'node:assert/strict';
import { setTimeout as sleep } from 'node:timers/promises';
import { ClientError, KeysFailed, type LoadContext, type Peeked } from '#layers/client';
import { command, errorOf, keyIn, optionsOf } from './command-base.js';
import type { Operation } from './history.js';
import * as model from './key-model.js';
import { key, keys, type Loading, loading, type Storing, storing } from './options.js';
import type { Call, View, World } from './world.js';

/** Enough reads to make a key hot. */
const HOT_READS = 64;

export const readCommands = {
  get: command('get', { key }, (world, { cache, depth, key }) =>
    get(world, world.view(cache, depth, [key]), key),
  ),

  getMany: command('getMany', { keys }, async (world, { cache, depth, keys }) => {
    const view = world.view(cache, depth, keys);
    const names = keys.map((key) => keyIn(view, key));
    const { call, result, error } = await world.call(view, [], () => view.cache.getMany(names));
    assert.ifError(error);
    assert.equal(result?.length, keys.length);
    for (const [i, key] of keys.entries()) recordGet(world, view, call, key, result?.[i]);
  }),

  peek: command('peek', { key }, (world, { cache, depth, key }) =>
    peek(world, world.view(cache, depth, [key]), key),
  ),

  explain: command('explain', { key }, async (world, { cache, depth, key }) => {
    const view = world.view(cache, depth, [key]);
    const { call, result, error } = await world.call(view, [], () => view.cache.explain(keyIn(view, key)));
    assert.ifError(error);
    const { atNode, key: named } = result as NonNullable<typeof result>;
    assert.equal(named, key);
    if (atNode instanceof Error) assert.ok(world.isDisturbed, atNode);
    else recordPeek(world, call, key, atNode === 'nothing' ? undefined : atNode);
  }),

  getOrLoad: command('getOrLoad', { key, storing, loading }, async (world, drawn) => {
    const loads = new Loads(world, world.view(drawn.cache, drawn.depth, [drawn.key]), drawn);
    const { view } = loads;
    const { call, result, error } = await world.call(view, [drawn.key], (call) => {
      const loader = (context: LoadContext) => loads.run(call, context);
      return view.cache.getOrLoad(keyIn(view, drawn.key), loader, optionsOf(drawn.storing));
    });
    loads.recordResult(call, drawn.key, result, error);
  }),

  wrap: command('wrap', { key, storing, loading }, async (world, drawn) => {
    const plain = { ...drawn, loading: { ...drawn.loading, tags: [], outcome: 'value' as const } };
    const loads = new Loads(world, world.view(drawn.cache, drawn.depth, [drawn.key]), plain);
    const { view } = loads;
    const { call, result, error } = await world.call(view, [drawn.key], (call) => {
      const load = (key: string) => loads.run(call, { key } as LoadContext);
      return view.cache.wrap(load, { ...optionsOf(drawn.storing), key: (key) => key })(
        keyIn(view, drawn.key),
      );
    });
    loads.recordResult(call, drawn.key, result, error);
  }),

  getOrLoadMany: command('getOrLoadMany', { keys, storing, loading }, async (world, drawn) => {
    const loads = new Loads(world, world.view(drawn.cache, drawn.depth, drawn.keys), drawn);
    const { view } = loads;
    const names = drawn.keys.map((key) => keyIn(view, key));
    const { call, result, error } = await world.call(view, drawn.keys, (call) =>
      view.cache.getOrLoadMany(
        names,
        async (missing, context) => {
          const values = missing.map((key) => loads.run(call, context.for(key)).catch((error) => error));
          return new Map((await Promise.all(values)).map((value, i) => [missing[i], value]));
        },
        optionsOf(drawn.storing),
      ),
    );
    const values = error instanceof KeysFailed ? error.values : result;
    for (const [i, key] of drawn.keys.entries())
      loads.recordResult(call, key, values?.[i], errorOf(error, names[i]));
  }),
};

/** Makes a key hot, so that the default near cache keeps it. */
export const readOften = command('read often', { key }, async (world, { cache, key }) => {
  const view = world.view(cache, 0);
  await Promise.all(Array.from({ length: HOT_READS }, () => view.cache.get(key)));
  for (let i = 0; i < 3; i++) await get(world, view, key);
});

export async function get(world: World, view: View, key: string): Promise<void> {
  const { call, result, error } = await world.call(view, [], () => view.cache.get(keyIn(view, key)));
  assert.ifError(error);
  recordGet(world, view, call, key, result);
}

export async function peek(world: World, view: View, key: string): Promise<void> {
  const { call, result, error } = await world.call(view, [], () => view.cache.peek(keyIn(view, key)));
  if (error === undefined) recordPeek(world, call, key, result);
  else assert.ok(world.isDisturbed, error as Error);
}

function recordGet(world: World, view: View, call: Call, key: string, result: unknown): void {
  const value = world.received(result);
  if (value === undefined && call.isTroubled) return;
  const step = model.reads(({ entry }) => value === visible(served(entry, view.setup.staleWhileRevalidate)));
  world.record(key, readOperation(world, view, call, `get returned ${value}`, step));
}

function recordPeek(world: World, call: Call, key: string, peeked: Peeked | undefined): void {
  const value = world.received(peeked?.value);
  const step = model.reads(({ entry }) =>
    entry === undefined || peeked === undefined
      ? entry === peeked
      : value === visible(entry) && entry.isStale === (peeked.state === 'stale'),
  );
  const text = `peek returned ${peeked === undefined ? 'nothing' : `${value}, ${peeked.state}`}`;
  world.record(key, { ...call, text, isRead: true, step });
}

export function readOperation(
  world: World,
  view: View,
  call: Call,
  text: string,
  step: model.Step,
): Operation {
  const { isRedis, usesExistingClient } = world.engine;
  const mayLag = isRedis && !usesExistingClient && view.setup.near !== 'default' && view.setup.near !== 'off';
  return { ...call, text, isRead: true, mayLag, step };
}

export function served(entry: model.Entry | undefined, mayBeStale: boolean): model.Entry | undefined {
  return entry?.isStale && !mayBeStale ? undefined : entry;
}

export function visible(
  holder: { readonly value: model.Value | undefined } | undefined,
): model.Value | undefined {
  return holder?.value === 'not found' ? undefined : holder?.value;
}

class LoaderError extends Error {}

/** The loader of one call. Each run returns a value of its own, so a result shows which run it came from. */
class Loads {
  readonly view: View;
  readonly #world: World;
  readonly #storing: Storing;
  readonly #loading: Loading;
  /** The operations that store a loaded value, by key, until the call has resolved. */
  readonly #fills: { key: string; load: model.Load; operation: { orderedAt?: number } }[] = [];

  constructor(world: World, view: View, { storing, loading }: { storing: Storing; loading: Loading }) {
    this.#world = world;
    this.view = view;
    this.#storing = storing;
    this.#loading = loading;
  }

  async run(call: Call, context: LoadContext): Promise<unknown> {
    const [world, { outcome, delayMs, tags }] = [this.#world, this.#loading];
    const key = this.view.part + context.key;
    assert.ok(call.changes.includes(key), `the loader was asked for ${JSON.stringify(key)}`);
    const { id, value: found, real } = world.newValue(this.#storing);
    const value = outcome === 'value' ? found : outcome === 'not found' ? outcome : undefined;
    const entry = value === undefined ? undefined : world.entryOf(this.view, value, this.#storing, tags);
    const load = { id, value, entry };
    const isFailing = outcome === 'error' || outcome === '404' || outcome === 'unshared';
    const isUncertain = (): boolean => call.isTroubledLater || world.isContended(call, key);

    world.record(key, {
      ...call,
      end: world.tick(),
      isFollowUp: true,
      text: `a loader begins, and will find ${JSON.stringify(entry ?? outcome)}`,
      step: (state) => model.beginsLoad(load, isUncertain())(state),
    });
    if (delayMs > 0) await sleep(delayMs);
    const operation: Operation = {
      cache: call.cache,
      start: world.tick(),
      end: Number.POSITIVE_INFINITY,
      isFollowUp: true,
      text: `the load of ${value ?? outcome} ends`,
      step: (state) => {
        // Redis cannot tell a change of a tag just before a load from one just after its start.
        const hasRecentTag = world.engine.isRedis && world.tagChanges > 0 && Boolean(entry?.tags.length);
        const mayBeVoided = world.wasResizing({ start: call.start, end: operation.end });
        // A ticket may share the load lease, and end it by a release or a refused fill.
        const mayBeDropped =
          isUncertain() ||
          world.ticketKeys.has(key) ||
          hasRecentTag ||
          mayBeVoided ||
          this.#storing.kind === 'oversized';
        const dropped = isFailing || mayBeDropped ? [...model.abandonsLoad(load)(state)] : [];
        if (world.wasFull && state.entry?.isStale) dropped.push(...dropped.flatMap(model.evicts));
        // A load without a value deletes the stale entry in two steps, between which another cache may write.
        if (!isFailing && entry === undefined && world.isChangedByOther(operation, key))
          dropped.push(...[...model.abandonsLoad(load)(state)].flatMap(model.evicts));
        return isFailing ? dropped : [...model.endsLoad(load)(state), ...dropped];
      },
    };
    world.record(key, operation);
    this.#fills.push({ key, load, operation });
    if (outcome === 'error') world.failedKeys.add(key);
    if (isFailing) throw Object.assign(new LoaderError(outcome), outcome === '404' && { status: 404 });
    if (tags.length > 0) context.tags = tags;
    return outcome === 'value' ? real : outcome === 'not found' ? context.notFound() : undefined;
  }

  recordResult(call: Call, key: string, result: unknown, error: unknown): void {
    const [world, { setup }] = [this.#world, this.view];
    if (error instanceof ClientError && error.code === 'LOAD_FAILED') {
      assert.ok(world.failedKeys.has(key), `no loader has failed with an error to share: ${error.message}`);
      return;
    }
    if (error instanceof LoaderError) return;
    assert.ifError(error);
    const value = world.received(result);
    const own = this.#fills.find(
      (fill) => fill.key === key && value !== undefined && fill.load.value === value,
    );
    if (own !== undefined) {
      own.operation.orderedAt = call.end;
      return;
    }
    const mayBeStale = setup.staleWhileRevalidate || setup.staleIfError;
    const step = model.reads(({ entry, loads }) => {
      const stored = served(entry, mayBeStale);
      return (
        (stored !== undefined && visible(stored) === value) || loads.some((load) => visible(load) === value)
      );
    });
    world.record(key, readOperation(world, this.view, call, `getOrLoad returned ${value}`, step));
  }
}
