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
  near: { label: 'Nuthatch, near cache', server: 'node', nuthatch: { options: { near } } },
  tags: {
    label: 'Nuthatch, near cache and tags',
    server: 'node',
    nuthatch: { options: { near }, tagged: true },
  },
  copy: {
    label: 'Nuthatch, near cache with `copy`',
    server: 'node',
    nuthatch: { options: { near: { ...near, copy: true } } },
  },
  'default-valkey': {
    label: 'Nuthatch on Valkey, default options',
    server: 'valkey',
    nuthatch: { options: {} },
  },
  'near-valkey': {
    label: 'Nuthatch on Valkey, near cache',
    server: 'valkey',
    nuthatch: { options: { near } },
  },
  'tags-valkey': {
    label: 'Nuthatch on Valkey, near cache and tags',
    server: 'valkey',
    nuthatch: { options: { near }, tagged: true },
  },
} satisfies Record<string, Row>;

export type RowName = keyof typeof table;
export const rows: Readonly<Record<RowName, Row>> = table;
export const rowNames = Object.keys(rows) as RowName[];

/** The CPU time of this row is subtracted from that of the others. */
export const FLOOR: RowName = 'map';
/** Ratios are relative to this row. */
export const REFERENCE: RowName = 'node-redis';
