/**
 * The `version` of a part. All versions share a key, so every delete reaches them. A header before the data names the version
 * that has stored it. During a deployment, an entry can hold the data of several versions (load/other-versions.ts):
 *
 *   one version        ~ \0 v VERSION \0 DATA
 *   several versions   ~ \0 m BYTES:VERSION BYTES:VERSION ... \0 DATA DATA ...      A part without a version has an empty one.
 *
 * Neither built-in serializer can decode such data, so a library without versions treats it as missing.
 */
import { BoundedMap } from '../../base/index.js';
import type { Schema } from './schema.js';

const START = '~\0v';
const SEVERAL = '~\0m';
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
  if (!mayHaveHeader(data)) return undefined;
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

/** Returns the data of each version in an entry, as that version alone would have stored it. */
export function splitVersions(data: string | Uint8Array): (string | Uint8Array)[] {
  if (!mayHaveHeader(data) || data[2] !== (typeof data === 'string' ? 'm' : 0x6d)) return [data];
  const bytes = Buffer.from(data);
  let end = bytes.indexOf(END, SEVERAL.length) + 1;
  const header = bytes.toString('latin1', 0, end);
  const found = Array.from(
    header.slice(SEVERAL.length).matchAll(/(\d+):([!-~]*)/g),
    ([, length, version]) => {
      const own = bytes.subarray(end, (end += Number(length)));
      return withVersion(typeof data === 'string' ? own.toString() : own, version || undefined);
    },
  );
  return header.startsWith(SEVERAL) && end === bytes.length && found.length > 0 ? found : [data];
}

/** Undoes `splitVersions`. */
export function joinVersions(all: readonly (string | Uint8Array)[]): string | Uint8Array {
  const bare = all.map((data) => Buffer.from(withoutVersion(data, versionIn(data))));
  const header = all.map((data, at) => `${bare[at].length}:${versionIn(data) ?? ''}`).join(' ');
  const joined = Buffer.concat([Buffer.from(SEVERAL + header + END), ...bare]);
  return all.every((data) => typeof data === 'string') ? joined.toString() : joined;
}

/** Returns the data of one version in an entry, or else that of another. */
export function pickVersion(data: string | Uint8Array, version: string | undefined): string | Uint8Array {
  if (!mayHaveHeader(data)) return data;
  const all = splitVersions(data);
  return all.find((one) => versionIn(one) === version) ?? all[0];
}

function mayHaveHeader(data: string | Uint8Array): boolean {
  return data[1] === (typeof data === 'string' ? '\0' : 0);
}
