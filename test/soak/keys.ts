/**
 * The tables and keys of the soak test. A row has only a version, and a value holds the versions of the rows behind it.
 *
 *   key                   loaded from                      invalidated by
 *   shop:GROUP:item:ID    a row of items                   deleteMany, deleteByTag or deleteByPrefix
 *   shop:GROUP:page       the cached items of the group    the same calls
 *   price:ID              a row of prices                  delete or expire, with stale-while-revalidate
 *   user:ID               a row of users, tracked          the log of PostgreSQL
 *   team:GROUP            the cached users of the group    the log of PostgreSQL
 *   visit:TIME            nothing                          nothing; its key and tag are always new, so that leaks show
 */
import type { Seeded } from '../harness/seeded.js';

const TABLES = ['items', 'prices', 'users'] as const;
const ROWS = 200;
const GROUP_ROWS = 4;

export type Table = (typeof TABLES)[number];
/** The versions of rows, by names such as `items:7`. */
export type Versions = Readonly<Record<string, number>>;

export const SCHEMA = [
  ...TABLES.map((table) => `CREATE TABLE ${table} (id int PRIMARY KEY, version int NOT NULL DEFAULT 0)`),
  ...TABLES.map((table) => `INSERT INTO ${table} SELECT generate_series(0, ${ROWS - 1})`),
  'CREATE PUBLICATION nuthatch FOR TABLE users',
].join(';');

export const LONG_TTL_MS = 120_000;
export const SHORT_TTL_MS = 10_000;
export const GRACE_MS = 10_000;

const groupOf = (id: number): number => Math.floor(id / GROUP_ROWS);

export const idsInGroupOf = (id: number): number[] =>
  Array.from({ length: GROUP_ROWS }, (_, at) => groupOf(id) * GROUP_ROWS + at);
export const groupTag = (id: number): string => `group:${groupOf(id)}`;
export const groupPrefix = (id: number): string => `shop:${groupOf(id)}:`;
export const itemKey = (id: number): string => `${groupPrefix(id)}item:${id}`;
export const pageKey = (id: number): string => `${groupPrefix(id)}page`;
export const priceKey = (id: number): string => `price:${id}`;
export const userKey = (id: number): string => `user:${id}`;
export const teamKey = (id: number): string => `team:${groupOf(id)}`;
/** The keys of all values that are built from others. */
export const BUILT_KEYS = Array.from({ length: ROWS / GROUP_ROWS }, (_, group) => group * GROUP_ROWS).flatMap(
  (id) => [pageKey(id), teamKey(id)],
);
export const idIn = (key: string): number => Number(key.split(':').at(-1));

/** Low IDs are so popular that processes miss them together. High ones rest for long enough to be evicted. */
export function drawId(random: Seeded): number {
  return Math.floor(ROWS * random.fraction() ** 2);
}
