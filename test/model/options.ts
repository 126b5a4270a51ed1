/** The options that the model test draws at random: those of the caches, of their parts, and of single calls. */
import { deserialize, serialize } from 'node:v8';
import fc from 'fast-check';
import { type CacheOptions, jsonSerializer, type Serializer, structuredSerializer } from '#layers/client';
import { shortLivedTag } from '#src/engines/keys/tag-names.pure.js';
import type { ModelEngine } from './engines.js';

/** Keys as the whole cache names them. The last two look like the names that the library uses for tags. */
export const KEYS = [
  'a',
  'p:a',
  'p:q:1',
  'b',
  'p:b',
  'p:c',
  'p:7',
  'p:q:b',
  'p:q:c',
  'p:*',
  'p:\0tag:x',
  '\0tag:x',
];
export const CACHES = [0, 1, 2];
export const TAGS = ['x', 'y', shortLivedTag('x')];
/** The prefixes of the cache, its part, and the part of that part. */
export const PARTS = ['', 'p:', 'p:q:'];
/** Returns a key that a part can have, and the prefix of that part. The reserved word of tags is split between the two. */
export function inPart(drawn: string): { readonly key: string; readonly part: string } {
  if (drawn.startsWith('\0')) return { key: drawn, part: '\0' };
  return { key: drawn.startsWith('p:') ? drawn : `p:${drawn}`, part: 'p:' };
}
export const SHORT_TTL_MS = 25;

export const serializers = {
  json: jsonSerializer,
  structured: structuredSerializer,
  binary: {
    name: 'v8',
    reads: 'bytes',
    encode: serialize,
    decode: (data) => deserialize(data as Uint8Array),
  },
} satisfies Record<string, Serializer>;

export const nearModes = {
  default: undefined,
  off: false,
  hot: 'hot',
  all: { maxBytes: '1mb' },
  frozen: { maxBytes: '1mb', copy: false },
} satisfies Record<string, CacheOptions['near']>;

export type NearMode = keyof typeof nearModes;

export const nearMode = fc.constantFrom(...(Object.keys(nearModes) as NearMode[]));

/** Only a near cache that the application has configured may lag, and only on Redis and Valkey. */
export function nearMayLag({ isRedis, usesExistingClient }: ModelEngine, mode: NearMode): boolean {
  return isRedis && !usesExistingClient && mode !== 'default' && mode !== 'off';
}

/** Small batches already cross these limits. */
export const SMALL_LIMITS = { maxPendingCalls: 10, maxPendingBytes: 32 * 1024 };

export const tags = fc.oneof(fc.constant<string[]>([]), fc.subarray(TAGS, { minLength: 1, maxLength: 2 }));
export const rarely = fc.nat(3).map((n) => n === 3);
const defaultTags = fc.tuple(rarely, tags).map(([isSet, some]) => (isSet ? some : []));
const nameOf = <T extends object>(table: T) => fc.constantFrom(...(Object.keys(table) as (keyof T)[]));

const cacheSetup = fc.record({
  near: nearMode,
  /** The default tags of the cache and of its two parts. */
  tags: fc.tuple(defaultTags, defaultTags, defaultTags),
  staleWhileRevalidate: rarely,
  staleIfError: rarely,
  errorTtl: fc.constantFrom(undefined, 0, '1m' as const, '1m' as const),
  allowPending: rarely,
  hasSmallLimits: rarely,
  /** Whether the parts have a name, and a schema that accepts all values of the test. */
  hasTypedParts: fc.boolean(),
});

export const setups = fc.record({
  prefix: fc.constantFrom('', 'app:', '{app}[1]:'),
  serializer: nameOf(serializers),
  hasKeyPrefix: fc.boolean(),
  hasRegion: rarely,
  isTraced: rarely,
  caches: fc
    .tuple(cacheSetup, cacheSetup, cacheSetup)
    .filter((caches) => caches.some(({ near }) => near === 'default')),
});

export type Setup = typeof setups extends fc.Arbitrary<infer T> ? T : never;

/** Most calls concern the first few keys, so that they meet. */
export const key = fc.oneof(
  { arbitrary: fc.constantFrom(...KEYS.slice(0, 3)), weight: 5 },
  { arbitrary: fc.constantFrom(...KEYS), weight: 1 },
);
export const keys = fc.oneof(fc.array(key, { maxLength: 4 }), fc.constant(KEYS));

export const storing = fc.record({
  tags,
  isShortLived: rarely,
  /** If this is set, the call passes `ttl: 0` instead, with this grace period or with only those of its cache. */
  zeroTtl: fc.oneof(
    { arbitrary: fc.constant(undefined), weight: 6 },
    fc.constantFrom('staleIfError' as const, 'staleWhileRevalidate' as const, 'alone' as const),
  ),
  kind: fc.oneof(
    { arbitrary: fc.constantFrom('object' as const, 'integer' as const), weight: 30 },
    { arbitrary: fc.constant('oversized' as const), weight: 1 },
  ),
});

export type Storing = typeof storing extends fc.Arbitrary<infer T> ? T : never;

/** Returns the options that apply to a call. A `ttl` of 0 turns off an inherited `staleWhileRevalidate`. */
export function setupOfCall(setup: Setup['caches'][number], { zeroTtl }: Storing): Setup['caches'][number] {
  if (zeroTtl === undefined) return setup;
  const staleIfError = setup.staleIfError || zeroTtl === 'staleIfError';
  return { ...setup, staleIfError, staleWhileRevalidate: zeroTtl === 'staleWhileRevalidate' };
}

export const loading = fc.record({
  tags,
  hasManyTags: fc.nat(7).map((n) => n === 7),
  delayMs: fc.constantFrom(0, 0, 1, 4, 12),
  outcome: fc.oneof(
    { arbitrary: fc.constant('value' as const), weight: 3 },
    fc.constantFrom(
      'not found' as const,
      'undefined' as const,
      'ttl 0' as const,
      'too many tags' as const,
      'error' as const,
      '429' as const,
      '404' as const,
      'unshared' as const,
    ),
  ),
});

export type Loading = typeof loading extends fc.Arbitrary<infer T> ? T : never;
