/**
 * The model of a cache: a Map from keys to entries, and a clock. This file describes one key of that Map.
 *
 * Each operation is a `Step`: a function that returns the states in which the operation may leave the key. A step returns
 * no state if the result that the real cache gave is impossible in this state.
 *
 * The clock of a real server cannot be set, so the model knows two lifetimes. A long one never ends during a test. A
 * short one may end at any moment, and has ended after `clockAdvances`.
 */

/** What a test stores: an integer, which can be incremented, an object with this id, or "not found". */
export type Value = number | `#${number}` | 'not found';

export interface Entry {
  readonly value: Value;
  readonly tags: readonly string[];
  readonly isShortLived: boolean;
  readonly hasStaleWindow: boolean;
  readonly isStale: boolean;
  /** True if the entry is stale only because of one forced call, whose failure makes it fresh again. */
  readonly isForced?: boolean;
  /** The loads that only expiries have overtaken since this entry was stored. Each may replace it with a stale value. */
  readonly outdated?: readonly Load[];
}

/**
 * A load, a ticket or a write-through whose result is still current. A load that has failed remains one for as long as its
 * error is shared.
 */
export interface Load {
  readonly id: number;
  readonly value: Value | 'error' | undefined;
  /** This is undefined if there is nothing to store. */
  readonly entry: Entry | undefined;
  /** The tags of a result that is not stored. */
  readonly tags?: readonly string[];
  /** True if no other load may begin, because this one has the load lease to itself. */
  readonly isExclusive?: boolean;
  /** True if the load began while the key had a fresh value that was about to expire. */
  readonly isEarlyRefresh?: boolean;
}

export interface KeyState {
  readonly entry: Entry | undefined;
  readonly loads: readonly Load[];
}

export type Step = (state: KeyState) => readonly KeyState[];

export const EMPTY: KeyState = { entry: undefined, loads: [] };

export const unchanged: Step = (state) => [state];

/** Any one of the steps. */
export function either(...steps: readonly Step[]): Step {
  return (state) => steps.flatMap((step) => step(state));
}

/** An operation that changes nothing, and whose result is possible if `isPossible` says so. */
export function reads(isPossible: (state: KeyState) => boolean): Step {
  return (state) => (isPossible(state) ? [state] : []);
}

export const clockAdvances: Step = (state) => {
  const { entry } = state;
  if (entry?.isShortLived !== true) return [state];
  return [{ ...state, entry: entry.hasStaleWindow ? invalidated(entry, 'expire') : undefined }];
};

export const evicts: Step = (state) => [{ ...state, entry: undefined }];

export const voidsLoads: Step = ({ entry }) => [{ entry, loads: [] }];

export const dropsErrors: Step = ({ entry, loads }) => [
  { entry, loads: loads.filter(({ value }) => value !== 'error') },
];

export function stores(entry: Entry | undefined): Step {
  return () => [{ entry, loads: [] }];
}

/** `wasThere` is the result of the call, or undefined if it is unknown. */
export function invalidates(kind: 'delete' | 'expire', wasThere?: boolean): Step {
  return ({ entry, loads }) => {
    if (wasThere !== undefined && wasThere !== (entry !== undefined)) return [];
    return [{ entry: withOutdated(invalidated(entry, kind), loads), loads: [] }];
  };
}

/** The mark of a forced call. */
export const forces: Step = (state) => {
  const { entry } = state;
  if (entry === undefined || entry.isStale) return invalidates('expire')(state);
  return [{ entry: { ...entry, isStale: true, isForced: true }, loads: [] }];
};

/** A forced load has failed. */
export const restores: Step = ({ entry }) => {
  if (!entry?.isForced) return [];
  const { isForced: _, ...rest } = entry;
  return [{ entry: { ...rest, isStale: false }, loads: [] }];
};

export function invalidatesTag(kind: 'delete' | 'expire', tag: string): Step {
  const hasTag = (load: Load): boolean => (load.entry ?? load).tags?.includes(tag) === true;
  return ({ entry, loads }) => {
    let next = entry?.tags.includes(tag) ? invalidated(entry, kind) : entry;
    if (kind === 'expire') next = withOutdated(next, loads.filter(hasTag));
    else if (next?.outdated) next = { ...next, outdated: next.outdated.filter((load) => !hasTag(load)) };
    return [{ entry: next, loads: loads.filter((load) => !hasTag(load)) }];
  };
}

/** `result` is undefined if it is unknown. `fresh` is the entry of a counter that starts from 0, if one may. */
export function increments(by: number, fresh: Entry | undefined, result?: number | 'refused'): Step {
  return (state) => {
    const counter = counterIn(state.entry) ?? fresh;
    if (counter === undefined) return [];
    if (typeof counter.value !== 'number') return typeof result === 'number' ? [] : [state];
    const value = counter.value + by;
    return result === undefined || result === value ? [{ entry: { ...counter, value }, loads: [] }] : [];
  };
}

export function counterIn(entry: Entry | undefined): Entry | undefined {
  return entry?.isStale || entry?.value === 'not found' ? undefined : entry;
}

/** Returns true unless the key has a fresh value. A short-lived value may be refreshed early. */
export function needsLoad({ entry }: KeyState): boolean {
  return entry === undefined || entry.isStale || entry.isShortLived;
}

/** A load may begin only if the key needs one and has none, unless there is an `excuse` (see excuses.ts). */
export function beginsLoad(load: Load, excuse: string | undefined): Step {
  return (state) => {
    const { entry, loads } = state;
    const isNeeded = needsLoad(state) && !loads.some(({ isExclusive }) => isExclusive);
    if (!isNeeded && excuse === undefined) return [];
    const isEarlyRefresh = entry?.isShortLived === true && !entry.isStale;
    return [{ entry, loads: [...loads, { ...load, isEarlyRefresh }] }];
  };
}

export function beginsWrite(load: Load): Step {
  return () => [{ entry: undefined, loads: [load] }];
}

/** Stores the result of a load, unless the key or one of its tags has changed since the load began. */
export function endsLoad({ id, entry }: Load, otherwise: Step = unchanged): Step {
  return (state) =>
    state.loads.some((load) => load.id === id)
      ? [{ entry, loads: [] }]
      : [...otherwise(state), ...advanced(state, id)];
}

/** Returns the state in which an outdated load has replaced the stale value, if it may. expired-model.ts checks when it must. */
function advanced({ entry, loads }: KeyState, id: number): KeyState[] {
  const result = entry?.outdated?.find((load) => load.id === id)?.entry;
  if (!result?.hasStaleWindow || !(entry?.isStale || entry?.isShortLived)) return [];
  const others = entry.outdated?.filter((load) => load.id !== id) ?? [];
  return [{ entry: withOutdated({ ...result, isStale: true }, others), loads }];
}

function withOutdated(entry: Entry | undefined, loads: readonly Load[]): Entry | undefined {
  const storable = loads.filter((load) => load.entry?.hasStaleWindow);
  return entry && storable.length > 0
    ? { ...entry, outdated: [...(entry.outdated ?? []), ...storable] }
    : entry;
}

/** The load remains, so that later reads get its error. The error of an early refresh is never shared. */
export function sharesError(load: Load): Step {
  return (state) =>
    state.loads.some(({ id, isEarlyRefresh }) => id === load.id && isEarlyRefresh)
      ? abandonsLoad(load)(state)
      : [state];
}

export function abandonsLoad({ id }: Load): Step {
  return ({ entry, loads }) => [{ entry, loads: loads.filter((load) => load.id !== id) }];
}

function invalidated(entry: Entry | undefined, kind: 'delete' | 'expire'): Entry | undefined {
  if (kind === 'delete' || entry === undefined) return undefined;
  const { isForced: _, ...rest } = entry;
  return { ...rest, isStale: true };
}
