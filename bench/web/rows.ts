/** The rows of the web benchmark: which library the application uses, and on which server. */
import type { CacheOptions } from 'nuthatch';

export interface Row {
  readonly label: string;
  /** The cache server. A plain `Map` has none. */
  readonly server?: 'node' | 'valkey';
  /** The package in bench/rivals that the row needs. */
  readonly rival?: string;
  /** Only the rows of Nuthatch have this. With `tagged`, each value has a tag of its own, and is deleted by that tag. */
  readonly nuthatch?: { readonly options: Pick<CacheOptions, 'near'>; readonly tagged?: boolean };
}

const near = { maxBytes: '64mb' } as const;

const table = {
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
  off: { label: 'Nuthatch, `near: false`', server: 'node', nuthatch: { options: { near: false } } },
  near: { label: 'Nuthatch, `near: { maxBytes }`', server: 'node', nuthatch: { options: { near } } },
  tags: {
    label: 'Nuthatch, `near: { maxBytes }`, tags',
    server: 'node',
    nuthatch: { options: { near }, tagged: true },
  },
  copy: {
    label: 'Nuthatch, `near: { maxBytes, copy }`',
    server: 'node',
    nuthatch: { options: { near: { ...near, copy: true } } },
  },
  'off-valkey': {
    label: 'Nuthatch on Valkey, `near: false`',
    server: 'valkey',
    nuthatch: { options: { near: false } },
  },
  'near-valkey': {
    label: 'Nuthatch on Valkey, `near: { maxBytes }`',
    server: 'valkey',
    nuthatch: { options: { near } },
  },
  'tags-valkey': {
    label: 'Nuthatch on Valkey, `near: { maxBytes }`, tags',
    server: 'valkey',
    nuthatch: { options: { near }, tagged: true },
  },
} satisfies Record<string, Row>;

export type RowName = keyof typeof table;
export const rows: Readonly<Record<RowName, Row>> = table;
export const rowNames = Object.keys(rows) as RowName[];

/** No cache can cost less than this row. */
export const LIMIT: RowName = 'map';
/** Ratios are relative to this row. */
export const REFERENCE: RowName = 'node-redis';
