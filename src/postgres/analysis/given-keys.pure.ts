/** Finds the values of a filter that are known from the query itself, without a probe. */
import { spell } from '../catalog/tags.pure.js';
import type { Given } from './conditions.pure.js';
import type { Filter, Selection } from './narrowing.pure.js';

/** The tags of this many keys would not fit into any value. */
const MAX_KEYS = 500;
const ODD_PARAMETER =
  'The query compares a key with a parameter whose value is not certain. Pass a string, a safe integer or a bigint, and a list as a flat array of these.';
const TOO_MANY_KEYS = `The query looks up ${MAX_KEYS} or more keys of this table. In a loader, cache smaller parts separately.`;

/** Returns the constants and parameters of a filter as PostgreSQL prints them, or undefined if that is not certain. */
export function givenKeys({ type, inputs }: Filter, parameters: readonly unknown[]): string[] | undefined {
  const keys = new Set<string>();
  for (const input of inputs) {
    const values = input.kind === 'probed' ? [] : valuesOf(input, parameters);
    if (values === undefined) return undefined;
    for (const value of values) {
      // Both are sent as NULL, which is equal to nothing.
      if (value === null || value === undefined) continue;
      const key = spell(type, value);
      if (key === undefined) return undefined;
      keys.add(key);
    }
  }
  return [...keys];
}

/** Returns the given keys of each filter of a selection, or the reason why they cannot narrow its table. */
export function keysOfSelection({ filters }: Selection, parameters: readonly unknown[]): string[][] | string {
  const lists = filters.map((filter) => givenKeys(filter, parameters));
  if (!lists.every((keys) => keys !== undefined)) return ODD_PARAMETER;
  return lists.some((keys) => keys.length >= MAX_KEYS) ? TOO_MANY_KEYS : lists;
}

function valuesOf(input: Given, parameters: readonly unknown[]): readonly unknown[] | undefined {
  if (input.kind === 'constant') return [input.value];
  if (input.index >= parameters.length) return undefined;
  const values = input.kind === 'list' ? (parameters[input.index] ?? []) : [parameters[input.index]];
  return Array.isArray(values) ? values : undefined;
}
