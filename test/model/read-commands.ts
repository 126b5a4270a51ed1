/** The commands of the model test that read and load. */
import assert from 'node:assert/strict';
import { setTimeout as sleep } from 'node:timers/promises';
import { ClientError, KeysFailed, type LoadContext, type Outcome, type Peeked } from '#layers/client';
import { command, errorOf, keyIn, optionsOf } from './command-base.js';
import type { Operation } from './history.js';
import * as model from './key-model.js';
import { key, keys, type Loading, loading, rarely, type Storing, storing } from './options.js';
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
    const { call, result, error } = await world.call(view, [], ({ onOutcome }) =>
      view.cache.getMany(names, { onOutcome }),
    );
    assert.ifError(error);
    assert.equal(result?.length, keys.length);
    assertOutcomeForEach(call, keys);
    for (const [i, key] of keys.entries()) recordGet(world, view, call, key, result?.[i]);
  }),

  has: command('has', { key }, (world, { cache, depth, key }) =>
    has(world, world.view(cache, depth, [key]), key),
  ),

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
    else recordPeek(world, view, call, key, atNode === 'nothing' ? undefined : atNode);
  }),

  getOrLoad: command('getOrLoad', { key, storing, loading, forceFresh: rarely }, (world, drawn) =>
    getOrLoad(world, world.view(drawn.cache, drawn.depth, [drawn.key]), drawn),
  ),

  wrap: command('wrap', { key, storing, loading }, async (world, drawn) => {
    const plain = { ...drawn, loading: { ...drawn.loading, tags: [], outcome: 'value' as const } };
    const loads = new Loads(world, world.view(drawn.cache, drawn.depth, [drawn.key]), plain);
    const { view } = loads;
    const { call, result, error } = await world.call(view, [drawn.key], (call) => {
      const load = (key: string | number) => loads.run(call, { key: String(key) } as LoadContext);
      return view.cache.wrap(load, { ...optionsOf(drawn.storing), key: (key) => key })(
        keyIn(view, drawn.key),
      );
    });
    loads.recordResult(call, drawn.key, result, error);
  }),

  getOrLoadMany: command(
    'getOrLoadMany',
    { keys, storing, loading, forceFresh: rarely },
    async (world, drawn) => {
      const loads = new Loads(world, world.view(drawn.cache, drawn.depth, drawn.keys), drawn);
      const { view } = loads;
      const names = drawn.keys.map((key) => keyIn(view, key));
      const { call, result, error } = await world.call(view, drawn.keys, (call) =>
        view.cache.getOrLoadMany(
          names,
          async (missing, context) => {
            const values = missing.map((key) => loads.run(call, context.for(key)).catch((error) => error));
            return new Map<string | number, unknown>(
              (await Promise.all(values)).map((value, i) => [missing[i], value]),
            );
          },
          { ...optionsOf(drawn.storing), forceFresh: drawn.forceFresh, onOutcome: call.onOutcome },
        ),
      );
      assertOutcomeForEach(call, drawn.keys);
      const values = error instanceof KeysFailed ? error.values : result;
      for (const [i, key] of drawn.keys.entries())
        loads.recordResult(call, key, values?.[i], errorOf(error, names[i]));
    },
  ),
};

/** Makes a key hot, so that the default near cache keeps it. */
export const readOften = command('read often', { key }, async (world, { cache, key }) => {
  const view = world.view(cache, 0);
  await Promise.all(Array.from({ length: HOT_READS }, () => view.cache.get(key)));
  for (let i = 0; i < 3; i++) await get(world, view, key);
});

export async function get(world: World, view: View, key: string): Promise<void> {
  const { call, result, error } = await world.call(view, [], ({ onOutcome }) =>
    view.cache.get(keyIn(view, key), { onOutcome }),
  );
  assert.ifError(error);
  assertOutcomeForEach(call, [key]);
  recordGet(world, view, call, key, result);
}

export async function has(world: World, view: View, key: string): Promise<void> {
  const { call, result, error } = await world.call(view, [], () => view.cache.has(keyIn(view, key)));
  assert.ifError(error);
  if (!result && call.isTroubled) return;
  const step = model.reads(({ entry }) => result === (visible(gotten(view, entry)) !== undefined));
  world.record(key, readOperation(world, view, call, `has returned ${result}`, step));
}

export async function peek(world: World, view: View, key: string): Promise<void> {
  const { call, result, error } = await world.call(view, [], () => view.cache.peek(keyIn(view, key)));
  if (error === undefined) recordPeek(world, view, call, key, result);
  else assert.ok(world.isDisturbed, error as Error);
}

export async function getOrLoad(world: World, view: View, drawn: Drawn & { key: string }): Promise<void> {
  const { key, storing, forceFresh } = drawn;
  const loads = new Loads(world, view, drawn);
  const { call, result, error } = await world.call(view, [key], (call) => {
    const loader = (context: LoadContext) => loads.run(call, context);
    const options = { ...optionsOf(storing), forceFresh, onOutcome: call.onOutcome };
    return view.cache.getOrLoad(keyIn(view, key), loader, options);
  });
  assertOutcomeForEach(call, [key]);
  loads.recordResult(call, key, result, error);
}

export function assertOutcomeForEach({ outcomes }: Call, keys: readonly string[]): void {
  const reported = [...outcomes].flatMap(([key, all]) => all.map(() => key));
  assert.deepEqual(reported.sort(), keys.toSorted(), 'each key has one outcome');
}

/**
 * The outcome of a key. It is undefined if the call did not ask for it, or read the key twice with different outcomes.
 */
export function outcomeOf({ outcomes }: Call, key: string): Outcome | undefined {
  const [first, ...others] = outcomes.get(key) ?? [];
  return others.every((other) => other === first) ? first : undefined;
}

/** Returns whether an outcome describes the entry that a read has used. */
export function describes(outcome: Outcome | undefined, entry: model.Entry | undefined): boolean {
  if (outcome === undefined) return true;
  if (entry === undefined) return outcome === 'miss';
  return entry.isStale ? outcome === 'stale' : ['near', 'hit', 'wait'].includes(outcome);
}

/** Returns the entry unless the schema of the view rejects it. */
function accepted({ rejectsIntegers }: View, entry: model.Entry | undefined): model.Entry | undefined {
  return rejectsIntegers && typeof entry?.value === 'number' ? undefined : entry;
}

/** The entry that a read without a loader uses. */
export function gotten(view: View, entry: model.Entry | undefined): model.Entry | undefined {
  return served(accepted(view, entry), view.setup.staleWhileRevalidate);
}

function recordGet(world: World, view: View, call: Call, key: string, result: unknown): void {
  const value = world.received(result);
  if (value === undefined && call.isTroubled) return;
  const outcome = outcomeOf(call, key);
  const step = model.reads(({ entry }) => {
    const used = gotten(view, entry);
    return value === visible(used) && describes(outcome, used);
  });
  world.record(key, readOperation(world, view, call, `get returned ${value} (${outcome})`, step));
}

function recordPeek(world: World, view: View, call: Call, key: string, peeked: Peeked | undefined): void {
  const value = world.received(peeked?.value);
  const step = model.reads((state) => {
    const entry = accepted(view, state.entry);
    return entry === undefined || peeked === undefined
      ? entry === peeked
      : value === visible(entry) && entry.isStale === (peeked.state === 'stale');
  });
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

function served(entry: model.Entry | undefined, mayBeStale: boolean): model.Entry | undefined {
  return entry?.isStale && !mayBeStale ? undefined : entry;
}

export function visible(
  holder: { readonly value: model.Value | undefined } | undefined,
): model.Value | undefined {
  return holder?.value === 'not found' ? undefined : holder?.value;
}

interface Drawn {
  readonly storing: Storing;
  readonly loading: Loading;
  readonly forceFresh?: boolean;
}

class LoaderError extends Error {}

/** The loader of one call. Each run returns a value of its own, so a result shows which run it came from. */
class Loads {
  readonly view: View;
  readonly #world: World;
  readonly #storing: Storing;
  readonly #loading: Loading;
  readonly #isForced: boolean;
  /** The operations that store a loaded value, by key, until the call has resolved. */
  readonly #fills: { key: string; load: model.Load; operation: { orderedAt?: number } }[] = [];

  constructor(world: World, view: View, { storing, loading, forceFresh = false }: Drawn) {
    this.#world = world;
    this.view = view;
    this.#storing = storing;
    this.#loading = loading;
    this.#isForced = forceFresh;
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
    const outcome = outcomeOf(call, key);
    if (outcome !== undefined)
      assert.equal(outcome === 'error', error !== undefined, `the outcome is ${outcome}`);
    recordMark(world, this.view, call, key, this.#isForced);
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
    assert.ok(
      outcome !== 'load' || value === undefined,
      `another call loaded ${value}, but the outcome is a load`,
    );
    assert.ok(!this.#isForced || (outcome !== 'near' && outcome !== 'stale'), `a forced call was ${outcome}`);
    assert.ok(!this.view.rejectsIntegers || typeof value !== 'number', `the schema does not accept ${value}`);
    const mayBeStale = !this.#isForced && (setup.staleWhileRevalidate || setup.staleIfError);
    const step = model.reads(({ entry, loads }) => {
      const stored = served(entry, mayBeStale);
      return (
        (stored !== undefined && visible(stored) === value) || loads.some((load) => visible(load) === value)
      );
    });
    const read = readOperation(world, this.view, call, `getOrLoad returned ${value} (${outcome})`, step);
    // The later start orders the read of a forced call after its own mark.
    world.record(key, this.#isForced ? { ...read, mayLag: false, start: call.start + 0.5 } : read);
  }
}

/** A forced call marks the key as stale. So does a call that finds a value which its schema rejects. */
export function recordMark(world: World, view: View, call: Call, key: string, isForced = false): void {
  const marks = model.either(
    model.invalidates('expire'),
    ...(world.wasFull ? [model.invalidates('delete')] : []),
  );
  const mayMark = model.either(marks, model.unchanged);
  if (isForced && !call.isTroubled)
    world.record(key, { ...call, orderedAt: call.start, text: 'forceFresh marks the key', step: marks });
  else if (isForced) world.record(key, { ...call, text: 'forceFresh may mark the key', step: mayMark });
  if (!view.rejectsIntegers) return;
  const step: model.Step = (state) =>
    typeof state.entry?.value === 'number' || world.isContended(call, key) ? mayMark(state) : [state];
  world.record(key, { ...call, isFollowUp: true, text: 'may mark a rejected value', step });
}
