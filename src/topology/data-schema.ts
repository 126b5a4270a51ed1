/**
 * Validates foreign data. A schema is a function that copies a value field by field into its type:
 *
 *   const point = fields<Point>({ x: aNumber, y: aNumber });
 *   readData(point, JSON.parse('{"x":1,"y":2}'), 'the point')   // Point | Refusal
 *
 * Missing, unknown and mistyped fields are problems. Fields are copied in fixed order, so equal values have equal JSON.
 */
import { type Refusal, refusal, shown } from './refusal.js';

/** Copies `value`, found at `at`, or adds to `problems` and returns anything. */
export type Schema<T> = (value: unknown, at: string, problems: string[]) => T;

/** Returns a copy, or the first problem: the others mostly follow from it. */
export function readData<T extends object>(schema: Schema<T>, value: unknown, name: string): T | Refusal {
  const problems: string[] = [];
  const data = schema(value, name, problems);
  return problems.length > 0 ? refusal(problems.slice(0, 1)) : data;
}

/** `readData` for JSON text. */
export function parseData<T extends object>(schema: Schema<T>, text: string, name: string): T | Refusal {
  try {
    return readData(schema, JSON.parse(text), name);
  } catch {
    return { refused: `${name} is not valid JSON` };
  }
}

export const aString: Schema<string> = (value, at, problems) => {
  if (typeof value === 'string') return value;
  problems.push(`${at} must be a string, but is ${shown(value)}`);
  return '';
};

export function textOfAtMost(maxLength: number): Schema<string> {
  return (value, at, problems) => {
    const text = aString(value, at, problems);
    if (text.length > maxLength)
      problems.push(`${at} may have at most ${maxLength} characters, but has ${text.length}`);
    return text;
  };
}

/** A negative zero becomes zero, as in JSON. */
export const aNumber: Schema<number> = (value, at, problems) => {
  if (typeof value === 'number') return value + 0;
  problems.push(`${at} must be a number, but is ${shown(value)}`);
  return 0;
};

export const aBoolean: Schema<boolean> = (value, at, problems) => {
  if (typeof value === 'boolean') return value;
  problems.push(`${at} must be a boolean, but is ${shown(value)}`);
  return false;
};

export function optional<T>(schema: Schema<T>): Schema<T | undefined> {
  return (value, at, problems) => (value === undefined ? undefined : schema(value, at, problems));
}

/** Stops at the first problem. */
export function list<T>(schema: Schema<T>, maxLength: number): Schema<readonly T[]> {
  return (value, at, problems) => {
    if (!Array.isArray(value)) {
      problems.push(`${at} must be a list, but is ${shown(value)}`);
      return [];
    }
    if (value.length > maxLength) {
      problems.push(`${at} may have at most ${maxLength} items, but has ${value.length}`);
      return [];
    }
    const copy: T[] = [];
    for (let i = 0; i < value.length && problems.length === 0; i++) {
      copy.push(schema(value[i], `${at}[${i}]`, problems));
    }
    return copy;
  };
}

/** An object with exactly these fields. */
export function fields<T extends object>(schemas: { readonly [K in keyof T]-?: Schema<T[K]> }): Schema<T> {
  const names = Object.keys(schemas) as (keyof T & string)[];
  const known = new Set<string>(names);
  return (value, at, problems) => {
    const copy: Partial<T> = {};
    if (typeof value !== 'object' || value === null || Array.isArray(value)) {
      problems.push(`${at} must be an object, but is ${shown(value)}`);
      return copy as T;
    }
    const unknown = Object.keys(value).find((name) => !known.has(name));
    if (unknown !== undefined) problems.push(`${at} has the unknown field ${shown(unknown)}`);
    for (const name of names) {
      const field = Object.hasOwn(value, name) ? (value as Record<string, unknown>)[name] : undefined;
      copy[name] = schemas[name](field, `${at}.${name}`, problems);
    }
    return copy as T;
  };
}

/** For each kind the schemas of its other fields. */
type KindSchemas<T extends { readonly kind: string }> = {
  readonly [K in T['kind']]: OtherFields<OfKind<T, K>>;
};
type OfKind<T, K> = T extends { readonly kind: infer Kinds } ? (K extends Kinds ? T : never) : never;
type OtherFields<T> = { readonly [F in Exclude<keyof T, 'kind'>]-?: Schema<T[F]> };

/** One of several kinds of objects, which their field `kind` distinguishes. */
export function byKind<T extends { readonly kind: string }>(schemas: KindSchemas<T>): Schema<T> {
  const known = new Map<unknown, Schema<T>>();
  for (const [kind, others] of Object.entries(schemas))
    known.set(kind, fields<T>({ kind: () => kind, ...(others as object) } as never));
  return (value, at, problems) => {
    const { kind } = Object(value) as Partial<T>;
    const schema = known.get(kind);
    if (schema !== undefined) return schema(value, at, problems);
    problems.push(`${at} has the unknown kind ${shown(kind)}`);
    return value as T;
  };
}

/** Deep equality of JSON-like data. An undefined field equals a missing one. */
export function isEqualData(a: unknown, b: unknown): boolean {
  if (a === b) return true;
  if (typeof a !== 'object' || typeof b !== 'object' || a === null || b === null) return false;
  if (Array.isArray(a) || Array.isArray(b)) {
    if (!Array.isArray(a) || !Array.isArray(b) || a.length !== b.length) return false;
    return a.every((item, i) => isEqualData(item, b[i]));
  }
  const left = a as Record<string, unknown>;
  const right = b as Record<string, unknown>;
  return [...new Set([...Object.keys(left), ...Object.keys(right)])].every((key) =>
    isEqualData(left[key], right[key]),
  );
}
