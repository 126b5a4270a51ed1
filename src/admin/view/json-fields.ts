/** Reads the fields of JSON that a node of any version has sent. A missing or mistyped field gets a default value. */

/** The maximum length of a list in the reply, such as the members or the timeline. No real node sends more. */
const MAX_ITEMS = 10_000;

export type Fields = Readonly<Record<string, unknown>>;

export function fieldsOf(value: unknown): Fields {
  return typeof value === 'object' && value !== null ? (value as Fields) : {};
}

export function listOf<T>(value: unknown, item: (fields: Fields) => T): T[] {
  return itemsOf(value).map((one) => item(fieldsOf(one)));
}

export function itemsOf(value: unknown): unknown[] {
  return Array.isArray(value) ? value.slice(0, MAX_ITEMS) : [];
}

/** Removes control characters, which would break the output on a terminal. */
export function textOf(value: unknown): string {
  return typeof value === 'string' ? value.replace(/[\u0000-\u001f\u007f-\u009f]+/g, ' ') : '';
}

export function numberOf(value: unknown, fallback = 0): number {
  return typeof value === 'number' && Number.isFinite(value) ? value : fallback;
}

/** Returns `value` if it is one of `values`, and otherwise the first of them. */
export function oneOf<const T extends string>(value: unknown, values: readonly [T, ...T[]]): T {
  return values.find((one) => one === value) ?? values[0];
}
