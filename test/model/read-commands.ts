/** The commands of the model test that read and load. */
import assert from 'node:assert/strict';
import { setTimeout as sleep } from 'node:timers/promises';
import { ClientError, KeysFailed, type LoadContext, type Outcome, type Peeked } from '#layers/client';
import { tagText } from '#layers/engines';
import { command, errorOf, type Hold, keyIn, optionsOf } from './command-base.js';
import { type Query, whyRefused, whyWithoutLease } from './excuses.js';
import type { Operation } from './history.js';
import * as model from './key-model.js';
import { key, keys, type Loading, loading, rarely, type Storing, setupOfCall, storing } from './options.js';
import { type Call, currentCall, type View, type World } from './world.js';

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
    const { atNode, key: named, tags, ageMs } = result as NonNullable<typeof result>;
    assert.equal(named, key);
    if (atNode instanceof Error) assert.ok(world.isDisturbed, atNode);
    else recordPeek(world, view, call, key, atNode === 'nothing' ? undefined : atNode, tags);
    if (atNode === 'nothing' || atNode instanceof Error) return;
    const isFresh = atNode.state === 'fresh';
    assert.equal(
      ageMs !== undefined,
      isFresh && atNode.leadMs > 0,
      `The age is ${ageMs} for ${JSON.stringify(atNode)}.`,
    );
    if (!world.isDisturbed) assert.equal(Array.isArray(tags), isFresh, `The tags are ${tags}.`);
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
            const values = missing.map((key) =>
              loads
                .run(call, context.for(key))
                .then(undefined, (error) => Object.assign(error, { isOfBatch: true })),
            );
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
  const step = readsWithoutLoader(world, view, call, key, (used) => result === (visible(used) !== undefined));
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

/** After a forced load of its own, a cache may ignore a stale entry, which could be older than the result of that load. */
function readsWithoutLoader(
  world: World,
  view: View,
  call: Call,
  key: string,
  isResultOf: (used: model.Entry | undefined) => boolean,
): model.Step {
  const wasForced = world.forcedLoads.some((load) => load.key === key && load.call.cache === call.cache);
  return model.reads(
    ({ entry }) =>
      isResultOf(gotten(view, entry)) || (wasForced && entry?.isStale === true && isResultOf(undefined)),
  );
}

function recordGet(world: World, view: View, call: Call, key: string, result: unknown): void {
  const value = world.received(result);
  if (value === undefined && call.isTroubled) return;
  const outcome = outcomeOf(call, key);
  const step = readsWithoutLoader(
    world,
    view,
    call,
    key,
    (used) => value === visible(used) && describes(outcome, used),
  );
  const read = readOperation(world, view, call, `get returned ${value} (${outcome})`, step);
  // A near cache that keeps all values does not look at the clock on every hit, so it may miss that one has expired.
  const mayBeExpired = outcome === 'near' && keepsAll(view) && world.shortLivedValues.has(value);
  world.record(key, mayBeExpired ? { ...read, mayLag: true } : read);
}

/** `explain` marks the library's own kind of tag. */
function shownTag(tag: string): string {
  return tagText(tag) === tag ? tag : `(internal) ${tagText(tag)}`;
}

function recordPeek(
  world: World,
  view: View,
  call: Call,
  key: string,
  peeked: Peeked | undefined,
  tags?: readonly string[] | 'unknown',
): void {
  const value = world.received(peeked?.value);
  // No command invalidates one of `MANY_TAGS`, so the model does not record them.
  const known = Array.isArray(tags) ? tags.filter((tag) => !MANY_TAGS.includes(tag)) : undefined;
  const step = model.reads((state) => {
    const entry = accepted(view, state.entry);
    return entry === undefined || peeked === undefined
      ? entry === peeked
      : value === visible(entry) &&
          entry.isStale === (peeked.state === 'stale') &&
          (known === undefined || String(known) === String(entry.tags.map(shownTag).sort()));
  });
  const text = `peek returned ${peeked === undefined ? 'nothing' : `${value}, ${peeked.state}`}${known === undefined ? '' : `, with the tags ${JSON.stringify(known)}`}`;
  world.record(key, { ...call, text, isRead: true, step });
}

export function readOperation(
  world: World,
  view: View,
  call: Call,
  text: string,
  step: model.Step,
): Operation {
  const mayLag = world.mayLag(view.index);
  const outcomes = [...call.outcomes.values()].flat();
  // Only nodes grant read leases. A confirmed hit is as exact as a read from the server.
  const mayHaveLease = view.setup.near !== 'off' && !world.engine.isRedis;
  const mayBeNear = mayHaveLease && (outcomes.length === 0 || outcomes.includes('near'));
  return { ...call, text, isRead: true, changesNothing: true, mayLag, mayBeNear, step };
}

function keepsAll({ setup }: View): boolean {
  return setup.near === 'all' || setup.near === 'frozen';
}

function served(entry: model.Entry | undefined, mayBeStale: boolean): model.Entry | undefined {
  return entry?.isStale && !mayBeStale ? undefined : entry;
}

export function visible(holder: Pick<model.Load, 'value'> | undefined): model.Load['value'] {
  return holder?.value === 'not found' ? undefined : holder?.value;
}

interface Drawn {
  readonly storing: Storing;
  readonly loading: Loading;
  readonly forceFresh?: boolean;
  /** The loader awaits this function after its query, instead of sleeping. */
  readonly hold?: Hold;
}

/** The message of an error contains the id of its load. */
class LoaderError extends Error {
  isOfBatch = false;
}

const TOO_MANY_TAGS = Array.from({ length: 501 }, (_, i) => `row:${i}`);
/** They come before the tags that the test invalidates. */
const MANY_TAGS = TOO_MANY_TAGS.slice(0, 70);
const ANSWERS: readonly Loading['outcome'][] = ['404', 'unshared'];
const FAILURES: readonly Loading['outcome'][] = ['error', '429', ...ANSWERS];

/** The loader of one call. Each run returns a value of its own, so a result shows which run it came from. */
class Loads {
  readonly view: View;
  readonly #world: World;
  readonly #storing: Storing;
  readonly #loading: Loading;
  readonly #isForced: boolean;
  readonly #hold: Hold | undefined;
  readonly #bypasses: number;
  readonly #markedKeys = new Set<string>();
  /** The operations that store a loaded value, by key, until the call has resolved. */
  readonly #fills: { key: string; load: model.Load; operation: { orderedAt?: number } }[] = [];

  constructor(world: World, view: View, { storing, loading, forceFresh = false, hold }: Drawn) {
    this.#world = world;
    this.view = { ...view, setup: setupOfCall(view.setup, storing) };
    this.#storing = storing;
    this.#loading = loading;
    this.#isForced = forceFresh;
    this.#hold = hold;
    this.#bypasses = view.cache.stats().around;
  }

  /** Returns a lazy query, which needs the context of its call, and a connection that the call gives up when it settles. */
  run(call: Call, context: LoadContext): Promise<unknown> {
    const then: Promise<unknown>['then'] = (onValue, onError) => {
      const checkConnection = (): void => {
        const isHeld = call.end === Number.POSITIVE_INFINITY || this.view.setup.staleWhileRevalidate;
        this.#world.expect(isHeld, `the loader of ${context.key} has outlived its call`);
      };
      this.#world.expect(
        currentCall.getStore() === call,
        `the loader of ${context.key} ran in another context`,
      );
      return this.#query(call, context).finally(checkConnection).then(onValue, onError);
    };
    return { then } as Promise<unknown>;
  }

  async #query(call: Call, context: LoadContext): Promise<unknown> {
    const [world, { outcome, delayMs, tags, hasManyTags }] = [this.#world, this.#loading];
    const key = this.view.part + context.key;
    assert.ok(call.changes.includes(key), `the loader was asked for ${JSON.stringify(key)}`);
    const { id, value, real } = world.newValue(this.#storing);
    const load = this.#describe(id, value);
    const mayBypass = this.view.cache.stats().around > this.#bypasses;
    const end = Number.POSITIVE_INFINITY;
    const forcedAt = this.#isForced ? world.tick() : 0;
    const query = { call, key, tags: load.tags, hasManyTags, mayBypass, forcedAt, end, endMs: end };
    const { rejectsIntegers } = this.view;
    world.loaderRuns.push({
      query,
      hasValue: load.entry !== undefined && this.#storing.kind !== 'oversized',
    });
    world.record(key, {
      ...call,
      end: world.tick(),
      isRead: true,
      text: `a loader begins, and will find ${JSON.stringify(load.entry ?? { id, outcome, tags: load.tags })}`,
      step(state) {
        const rejectsAgain = mayBypass && rejectsIntegers && typeof state.entry?.value === 'number';
        const excuse = rejectsAgain
          ? 'its schema has rejected two values in a row'
          : whyWithoutLease(world, query);
        return model.beginsLoad({ ...load, isExclusive: excuse === undefined }, excuse)(state);
      },
    });
    if (this.#hold !== undefined) await this.#hold();
    else if (delayMs > 0) await sleep(delayMs);
    world.endsWhenSettled(query).endMs = performance.now();
    this.#recordEnd(query, load);

    if (hasManyTags) context.tags = MANY_TAGS;
    if (tags.length > 0) context.tags = tags;
    if (outcome === 'too many tags') context.tags = TOO_MANY_TAGS;
    if (outcome === 'ttl 0') context.ttl = 0;
    if (load.value === 'error')
      throw Object.assign(new LoaderError(`${outcome} #${id}`), { status: Number(outcome) });
    return outcome === 'not found' ? context.notFound() : outcome === 'undefined' ? undefined : real;
  }

  /** Describes the next run of the loader, in which it finds `found` unless its outcome says otherwise. */
  #describe(id: number, found: model.Value): model.Load & { readonly tags: readonly string[] } {
    const { outcome } = this.#loading;
    const tags = [...this.view.tags, ...this.#storing.tags, ...this.#loading.tags];
    if (FAILURES.includes(outcome)) return { id, tags, value: 'error', entry: undefined };
    if (outcome === 'undefined') return { id, tags, value: undefined, entry: undefined };
    if (outcome === 'ttl 0' || outcome === 'too many tags')
      return { id, tags, value: found, entry: undefined };
    const value = outcome === 'not found' ? outcome : found;
    return { id, tags, value, entry: this.#world.entryOf(this.view, value, this.#storing, tags) };
  }

  #recordEnd(query: Query, load: model.Load): void {
    const [world, { outcome }, { call, key }] = [this.#world, this.#loading, query];
    const isShared =
      (outcome === 'error' || outcome === '429') && this.view.setup.errorTtl === '1m' && !this.#isForced;
    if (isShared) world.failedKeys.add(key);
    if (this.#isForced && load.value !== 'error') world.forcedLoads.push(query);
    const abandons = model.abandonsLoad(load);
    // Like a result that is not stored, an answer deletes the previous entry.
    const isFailure = load.value === 'error' && !ANSWERS.includes(outcome);
    const fails = isShared ? model.sharesError(load) : abandons;
    const deletes = model.either(abandons, model.invalidates('delete'));
    const operation: Operation = {
      cache: call.cache,
      start: world.tick(),
      end: Number.POSITIVE_INFINITY,
      isFollowUp: true,
      text: `load ${load.id} ends`,
      step: (state) => {
        const steps = [isFailure ? fails : model.endsLoad(load)];
        if (isFailure && this.#isForced && state.entry?.isForced) {
          // Two forced calls that overlap may undo nothing.
          if (!world.isContended(call, key) && !state.entry.isShortLived) steps.pop();
          steps.push(model.restores);
        }
        if (whyRefused(world, query) !== undefined || this.#storing.kind === 'oversized')
          steps.push(abandons);
        if (world.wasFull && state.entry?.isStale) steps.push(deletes);
        if (!isFailure && load.entry === undefined) {
          // The stale entry is deleted only if there was one.
          if (state.entry === undefined) steps.push(abandons);
          // A change of a tag does not end the load lease, so it does not spare the stale entry.
          if (state.entry?.isStale && query.tags.length > 0 && world.tagChanges > 0) steps.push(deletes);
        }
        return model.either(...steps)(state);
      },
    };
    world.record(key, operation);
    this.#fills.push({ key, load, operation });
    if (this.#storing.zeroTtl !== undefined && load.entry !== undefined)
      recordLateMark(world, call, key, operation.start);
  }

  /** The later calls of its own cache never find a value with a `ttl` of 0 fresh. */
  #recordStale({ cache, end }: Call, key: string, { value }: model.Load): void {
    const step = model.reads(({ entry }) => entry === undefined || entry.value !== value || entry.isStale);
    const span = { start: end + 0.5, orderedAt: end + 0.5, end: Number.POSITIVE_INFINITY };
    this.#world.record(key, { cache, ...span, isFollowUp: true, text: `${value} is stale`, step });
  }

  recordResult(call: Call, key: string, result: unknown, error: unknown): void {
    const [world, { setup }] = [this.#world, this.view];
    const outcome = outcomeOf(call, key);
    if (outcome !== undefined)
      assert.equal(outcome === 'error', error !== undefined, `the outcome is ${outcome}`);
    // A batch marks a key once, even if it has the key twice.
    if (!this.#markedKeys.has(key)) recordMark(world, this.view, call, key, this.#isForced);
    if (this.#isForced) this.#markedKeys.add(key);
    const never = Number.POSITIVE_INFINITY;
    world.leaseRequests.push(world.endsWhenSettled({ call, key, end: never, untilMs: never }));
    if (error instanceof LoaderError || (error instanceof ClientError && error.code === 'LOAD_FAILED')) {
      this.#recordError(call, key, error);
      return;
    }
    assert.ifError(error);
    const value = world.received(result);
    const hasAwaitedLoader = !setup.staleWhileRevalidate && this.#fills.some((fill) => fill.key === key);
    assert.ok(
      !hasAwaitedLoader || !ANSWERS.includes(this.#loading.outcome),
      `${value} has overruled an answer`,
    );
    const own = this.#fills.find(
      (fill) => fill.key === key && value !== undefined && fill.load.value === value,
    );
    if (own !== undefined) {
      own.operation.orderedAt = call.end;
      if (this.#storing.zeroTtl !== undefined && !world.isDisturbed) this.#recordStale(call, key, own.load);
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

  /** An error is a result like any other: it must come from a load that has not been invalidated before the call. */
  #recordError(call: Call, key: string, error: Error): void {
    const id = Number(/#(\d+)$/.exec(error.message)?.[1]);
    if (error instanceof ClientError) {
      assert.ok(
        this.#world.failedKeys.has(key),
        `no loader has failed with an error to share: ${error.message}`,
      );
      assert.equal(this.view.setup.errorTtl, '1m', 'only a call with errorTtl rejects with LOAD_FAILED');
      // Only the process of the failed load knows its text.
      if (error.cause === undefined) assert.doesNotMatch(error.message, /#\d/);
      else assert.equal(error.status, error.message.includes('429 #') ? 429 : undefined);
    } else if (this.#fills.some(({ load }) => load.id === id)) return;
    else assert.ok(!(error as LoaderError).isOfBatch, 'a call has received the error of another batch');
    const step = model.reads(({ loads }) =>
      loads.some((load) => (Number.isNaN(id) ? load.value === 'error' : load.id === id)),
    );
    this.#world.record(key, { ...call, isRead: true, text: `getOrLoad rejected: ${error.message}`, step });
  }
}

/** With a `ttl` of 0, a second command marks the new value as stale. Another cache can reach the key between the two. */
export function recordLateMark(world: World, call: Call, key: string, start: number): void {
  const mark: Operation = {
    cache: undefined,
    start,
    end: Number.POSITIVE_INFINITY,
    text: 'the load may mark what another cache has written',
    step(state) {
      const rivals = world.rivalsOf({ ...call, start, end: mark.end }, key);
      if (!world.wasFull && rivals.every(({ cache }) => cache === call.cache)) return [state];
      return model.either(model.unchanged, marksOf(world, model.invalidates('expire')))(state);
    },
  };
  world.record(key, mark);
}

function marksOf({ wasFull }: World, marks: model.Step): model.Step {
  return wasFull ? model.either(marks, model.invalidates('delete')) : marks;
}

/** A forced call marks the key as stale. So does a call that finds a value which its schema rejects. */
export function recordMark(world: World, view: View, call: Call, key: string, isForced = false): void {
  const marks = marksOf(world, isForced ? model.forces : model.invalidates('expire'));
  const mayMark = model.either(marks, model.unchanged);
  if (isForced && !call.isTroubled)
    world.record(key, { ...call, orderedAt: call.start, text: 'forceFresh marks the key', step: marks });
  else if (isForced) world.record(key, { ...call, text: 'forceFresh may mark the key', step: mayMark });
  if (!view.rejectsIntegers) return;
  const step: model.Step = (state) =>
    typeof state.entry?.value === 'number' || world.isContended(call, key) ? mayMark(state) : [state];
  world.record(key, { ...call, isFollowUp: true, text: 'may mark a rejected value', step });
}
