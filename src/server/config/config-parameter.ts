/**
 * Common kinds of parameters for CONFIG GET and CONFIG SET. A value may be written as in Redis, or as for the options of
 * `nuthatch start`. Error texts are those of Redis 7.0.
 */
import { parseBytes, parseDurationUs } from '../../base/index.js';
import type { CommandNode } from '../dispatch/command-node.js';

/** docs/reference/configuration.md lists the parameters by this. */
export type ParameterSort =
  /** Takes effect at once. */
  | 'effective'
  /** Accepts all values that Redis does, and has no effect. */
  | 'remembered'
  /** Accepts only one value. */
  | 'fixed'
  /** Can only be set at the start. */
  | 'immutable';

export interface Parameter {
  readonly name: string;
  readonly sort: ParameterSort;
  /** Why some values are refused. */
  readonly reason?: string;
  readonly only?: string;
  get(node: CommandNode): string;
  /** Undefined if it can only be set at the start. */
  readonly set?: (node: CommandNode, value: string) => Change;
}

export type Change = { readonly apply: () => void } | { readonly problem: string };

export const MIB = 1024 * 1024;
export const GIB = 1024 * MIB;
export const MAX_INT32 = 2_147_483_647;

const NO_INTEGER = "argument couldn't be parsed into an integer";
/** No real size or time is longer, and a client must not make the node parse megabytes of units. */
const MAX_QUANTITY_LENGTH = 100;

export interface NumberAccess {
  get(node: CommandNode): number;
  set(node: CommandNode, value: number): void;
}

/** Bytes, such as `100mb`. */
export function memory(name: string, min: number, max: number, access: NumberAccess): Parameter {
  return {
    name,
    sort: 'effective',
    get: (node) => String(access.get(node)),
    set: (node, text) => memoryChange(text, min, max, (value) => access.set(node, value)),
  };
}

export function integer(name: string, min: number, max: number, access: NumberAccess): Parameter {
  return {
    name,
    sort: 'effective',
    get: (node) => String(access.get(node)),
    set: (node, text) => integerChange(text, min, max, (value) => access.set(node, value)),
  };
}

const unitsUs = { us: 1, ms: 1_000, s: 1_000_000 } as const;

/** A time that Redis takes as an integer in `unit`. It may also be written with units, such as `1m30s`. */
export function time(
  name: string,
  unit: keyof typeof unitsUs,
  min: number,
  max: number,
  access: NumberAccess,
): Parameter {
  return {
    ...integer(name, min, max, access),
    set: (node, text) => {
      const value = parseTime(text, unit);
      if (value === undefined) return { problem: NO_INTEGER };
      if (!Number.isInteger(value)) return { problem: `argument must be a multiple of 1${unit}` };
      return ranged(value, min, max, () => access.set(node, value));
    },
  };
}

/** Returns the time in `unit`, which may be a fraction, or undefined if the text is not a time. */
export function parseTime(text: string, unit: keyof typeof unitsUs): number | undefined {
  if (/^-?\d+$/.test(text)) return Number(text);
  const us = text.length > MAX_QUANTITY_LENGTH ? Number.NaN : parseDurationUs(text);
  return Number.isNaN(us) ? undefined : us / unitsUs[unit];
}

/** Lets a parameter accept words in place of values, such as `off` for 0. */
export function withWords(parameter: Parameter, words: Readonly<Record<string, string | number>>): Parameter {
  const { set } = parameter;
  if (set === undefined) return parameter;
  return {
    ...parameter,
    set: (node, text) => {
      const word = text.toLowerCase();
      return set(node, Object.hasOwn(words, word) ? String(words[word]) : text);
    },
  };
}

export function integerChange(
  text: string,
  min: number,
  max: number,
  apply: (value: number) => void,
): Change {
  if (!/^-?\d+$/.test(text)) return { problem: NO_INTEGER };
  const value = Number(text);
  return ranged(value, min, max, () => apply(value));
}

export function memoryChange(text: string, min: number, max: number, apply: (bytes: number) => void): Change {
  const bytes = parseMemory(text);
  if (bytes === undefined) return { problem: 'argument must be a memory value' };
  return ranged(bytes, min, max, () => apply(bytes));
}

export function ranged(value: number, min: number, max: number, apply: () => void): Change {
  if (value < min || value > max) return { problem: `argument must be between ${min} and ${max} inclusive` };
  return { apply };
}

/** Redis has a different error text for these. */
export const yesNo: readonly string[] = ['yes', 'no'];

/** Accepts one of the words, in upper or lower case. */
export function wordChange<Word extends string>(
  text: string,
  words: readonly Word[],
  apply: (word: Word) => void,
): Change {
  const word = words.find((one) => one === text.toLowerCase());
  if (word !== undefined) return { apply: () => apply(word) };
  if (words === yesNo) return { problem: "argument must be 'yes' or 'no'" };
  return { problem: `argument(s) must be one of the following: ${words.join(', ')}` };
}

/** `100`, `100b`, `1k` (1000), `1kb` (1024), `1.5gb`, `512Mi` and so on; undefined for anything else. */
export function parseMemory(text: string): number | undefined {
  const value = text.length > MAX_QUANTITY_LENGTH ? Number.NaN : parseBytes(text);
  return Number.isSafeInteger(value) ? value : undefined;
}
