/**
 * The `version` of a part. All versions share a key, so every delete reaches them. A header before the data names the version
 * that has stored it, and the others treat that value like one that their schema rejects:
 *
 *   ~ \0 v VERSION \0 DATA
 *
 * Neither built-in serializer can decode such data, so a library without versions treats it as missing too.
 */
import { BoundedMap } from '../../base/index.js';
import type { Schema } from './schema.js';

const START = '~\0v';
const END = '\0';
export const MAX_VERSION_CHARS = 64;
const VERSION = new RegExp(`^[!-~]{1,${MAX_VERSION_CHARS}}$`);
const MAX_HEADER_CHARS = START.length + MAX_VERSION_CHARS + END.length;
const ANY_VALUE: Schema = { '~standard': { validate: () => ({}) } };

/** The schema of a part with a version. The cache passes it around in place of the application's schema. */
class Versioned implements Schema {
  readonly '~standard': Schema['~standard'];
  readonly schema: Schema | undefined;
  readonly version: string;

  constructor(schema: Schema | undefined, version: string) {
    this['~standard'] = (schema ?? ANY_VALUE)['~standard'];
    this.schema = schema;
    this.version = version;
  }
}

/** The near cache compares schemas by identity, and an application may create its parts in each request. */
const known = new WeakMap<Schema, BoundedMap<string, Versioned>>();

export function isVersion(given: unknown): boolean {
  return Number.isFinite(given) || (typeof given === 'string' && VERSION.test(given));
}

/** Combines the `schema` and the `version` of a part with those of its parent. */
export function schemaOfPart(
  parent: Schema | undefined,
  schema = parent instanceof Versioned ? parent.schema : parent,
  version: string | number | undefined = versionOf(parent),
): Schema | undefined {
  if (version === undefined) return schema;
  const versions = known.get(schema ?? ANY_VALUE) ?? new BoundedMap(100);
  const versioned = versions.get(`${version}`) ?? new Versioned(schema, `${version}`);
  known.set(schema ?? ANY_VALUE, versions.set(versioned.version, versioned));
  return versioned;
}

export function versionOf(schema: Schema | undefined): string | undefined {
  return schema instanceof Versioned ? schema.version : undefined;
}

/** Returns false if the schema only stands for a version. */
export function checksValues(schema: Schema | undefined): schema is Schema {
  return (schema instanceof Versioned ? schema.schema : schema) !== undefined;
}

/** Returns true if a reader may have a value without a check, because the schema `acceptedBy` has accepted it. */
export function isAccepted(reader: Schema | undefined, acceptedBy: Schema | undefined): boolean {
  return reader === acceptedBy || (reader === undefined && !(acceptedBy instanceof Versioned));
}

export function withVersion(data: string | Uint8Array, version: string | undefined): string | Uint8Array {
  if (version === undefined) return data;
  const header = START + version + END;
  return typeof data === 'string' ? header + data : Buffer.concat([Buffer.from(header), data]);
}

export function versionIn(data: string | Uint8Array): string | undefined {
  if (data[1] !== (typeof data === 'string' ? '\0' : 0)) return undefined;
  const head = typeof data === 'string' ? data : String.fromCharCode(...data.subarray(0, MAX_HEADER_CHARS));
  const version = head.slice(START.length, Math.max(0, head.indexOf(END, START.length)));
  return head.startsWith(START) && VERSION.test(version) ? version : undefined;
}

/** @param version The result of `versionIn`. */
export function withoutVersion(data: string | Uint8Array, version: string | undefined): string | Uint8Array {
  if (version === undefined) return data;
  const length = START.length + version.length + END.length;
  return typeof data === 'string' ? data.slice(length) : data.subarray(length);
}
