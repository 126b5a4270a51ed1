/** Sizes as text. A kb is 1024 bytes. In settings a k is 1000, as in Redis, and a Ki is 1024, as in Kubernetes. */
import { inWholeUnits, quantity, settingQuantity } from './quantity.js';

const unitBytes = { b: 1, kb: 1024, mb: 1024 ** 2, gb: 1024 ** 3 } as const;

const settingUnits = {
  ...unitBytes,
  '': 1,
  tb: 1024 ** 4,
  kib: 1024,
  mib: 1024 ** 2,
  gib: 1024 ** 3,
  tib: 1024 ** 4,
  ki: 1024,
  mi: 1024 ** 2,
  gi: 1024 ** 3,
  ti: 1024 ** 4,
  k: 1e3,
  m: 1e6,
  g: 1e9,
  t: 1e12,
};

const wholeUnits = (['tb', 'gb', 'mb', 'kb'] as const).map((name) => [name, settingUnits[name]] as const);

/** The units of a `ByteSize`. The units are binary, so 1 kb is 1024 bytes and 1 mb is 1024 kb. */
export type ByteUnit = keyof typeof unitBytes;

/**
 * A size: a number of bytes, or a string with one of the units b, kb, mb and gb, such as `'64mb'`. A kb is 1024 bytes.
 * The type accepts any string, which is checked at run time.
 */
export type ByteSize = number | `${number}${ByteUnit}` | (string & {});

export const BYTE_SIZE_FORMS = "bytes, or a number with b, kb, mb or gb such as '64mb'";

/** NaN if it is invalid. */
export function byteCount(size: ByteSize): number {
  return Math.floor(typeof size === 'number' ? size : quantity(size, unitBytes));
}

/** For settings: `512mb`, `1.5 GB`, `2GiB`, `512Mi`, `1048576`. NaN if it is invalid. */
export function parseBytes(text: string): number {
  return Math.floor(settingQuantity(text, settingUnits));
}

/** Exact, as a setting: `512mb`. */
export function formatBytes(bytes: number): string {
  return inWholeUnits(bytes, wholeUnits);
}
