/** The rows of the web benchmark: which library the application uses, and on which server. */
import type { CacheOptions } from 'nuthatch';

export interface Row {
  readonly label: string;
  /** The cache server. A plain `Map` needs none. */
  readonly server?: 'node' | 'valkey';
  /** The package in bench/rivals that the row needs. */
  readonly rival?: string;
  /** Only the rows of Nuthatch have this. Without `use`, the application calls `getOrLoad` and `delete`. */
  readonly nuthatch?: { readonly options: Pick<CacheOptions, 'near'>; readonly use?: Use };
  readonly needsPostgres?: boolean;
}

/**
 *   tags       Each value has a tag of its own, and is deleted by that tag.
 *   composed   The same, but the application reads a second value that is built from that one.
 *   followed   The loader uses a tracked pool, and a write awaits `caughtUp()`.
 *   queries    The pool has the option `cache`, and the application makes no other calls.
 */
type Use = 'tags' | 'composed' | 'followed' | 'queries';

function withDefaults(label: string, server: 'node' | 'valkey', use: Use): Row {
  return {
    label: `Nuthatch${server === 'valkey' ? ' on Valkey' : ''}, ${label}`,
    server,
    nuthatch: { options: {}, use },
    needsPostgres: use !== 'composed',
  };
}

const near = { maxBytes: '64mb', copy: false } as const;

const table = {
  none: { label: 'no cache', needsPostgres: true },
  map: { label: 'a plain `Map`' },
  'node-redis': { label: 'node-redis', server: 'valkey' },
  'node-redis-cache': { label: 'node-redis, client-side cache', server: 'valkey' },
  ioredis: { label: 'ioredis, auto-pipelining', server: 'valkey' },
  bentocache: { label: 'bentocache, memory layer and bus', server: 'valkey', rival: 'bentocache' },
  default: { label: 'Nuthatch, default options', server: 'node', nuthatch: { options: {} } },
  'default-valkey': {
    label: 'Nuthatch on Valkey, default options',
    server: 'valkey',
    nuthatch: { options: {} },
  },
  composed: withDefaults('composed values', 'node', 'composed'),
  'composed-valkey': withDefaults('composed values', 'valkey', 'composed'),
  followed: withDefaults('followed values', 'node', 'followed'),
  'followed-valkey': withDefaults('followed values', 'valkey', 'followed'),
  queries: withDefaults('cached queries', 'node', 'queries'),
  'queries-valkey': withDefaults('cached queries', 'valkey', 'queries'),
  off: { label: 'Nuthatch, `near: false`', server: 'node', nuthatch: { options: { near: false } } },
  near: {
    label: 'Nuthatch, `near: { maxBytes, copy: false }`',
    server: 'node',
    nuthatch: { options: { near } },
  },
  tags: {
    label: 'Nuthatch, `near: { maxBytes, copy: false }`, tags',
    server: 'node',
    nuthatch: { options: { near }, use: 'tags' },
  },
  copy: {
    label: 'Nuthatch, `near: { maxBytes }`',
    server: 'node',
    nuthatch: { options: { near: { ...near, copy: true } } },
  },
  'off-valkey': {
    label: 'Nuthatch on Valkey, `near: false`',
    server: 'valkey',
    nuthatch: { options: { near: false } },
  },
  'near-valkey': {
    label: 'Nuthatch on Valkey, `near: { maxBytes, copy: false }`',
    server: 'valkey',
    nuthatch: { options: { near } },
  },
  'tags-valkey': {
    label: 'Nuthatch on Valkey, `near: { maxBytes, copy: false }`, tags',
    server: 'valkey',
    nuthatch: { options: { near }, use: 'tags' },
  },
} satisfies Record<string, Row>;

export type RowName = keyof typeof table;
export const rows: Readonly<Record<RowName, Row>> = table;
export const rowNames = Object.keys(rows) as RowName[];

/** No cache can cost less than this row. */
export const LIMIT: RowName = 'map';
/** Ratios are relative to this row. */
export const REFERENCE: RowName = 'node-redis';
