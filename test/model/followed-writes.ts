/** The writes of the model test for `nuthatch/postgres`. */
import fc from 'fast-check';
import { type FollowedDatabase, IDS, type Send } from './followed-database.js';

export const id = fc.constantFrom(1, ...IDS);
export const writeShape = {
  table: fc.constantFrom('users', 'users', 'users', 'teams', 'notes'),
  kind: fc.oneof(
    { arbitrary: fc.constant('upsert'), weight: 3 },
    { arbitrary: fc.constantFrom('update', 'update', 'update by team'), weight: 2 },
    fc.constantFrom('move', 'delete', 'delete', 'truncate'),
  ),
  id,
  other: id,
  age: id,
};

export type Writing = typeof writing extends fc.Arbitrary<infer T> ? T : never;
export const writing = fc.record(writeShape);

export function write(
  database: FollowedDatabase,
  { table, kind, id, other, age }: Writing,
  send?: Send,
): Promise<void> {
  const [values, columns] =
    table === 'users' ? [`${other}, ${age}, `, `team = ${other}, age = ${age}, `] : ['', ''];
  const statement = {
    upsert: `INSERT INTO ${table} VALUES (${id}, ${values}NEXT) ON CONFLICT (id) DO UPDATE SET ${columns}version = NEXT`,
    // Without the schema, the name could also mean the view other.users, and the flag would cover the whole table.
    update: `UPDATE public.${table} SET ${columns}version = NEXT WHERE id = ${id}`,
    'update by team': `UPDATE public.${table} SET version = NEXT WHERE ${table === 'users' ? 'team' : 'id'} = ${other}`,
    move: `UPDATE ${table} SET id = ${other}, version = NEXT WHERE id = ${id} AND ${other} NOT IN (SELECT id FROM ${table})`,
    delete: `DELETE FROM ${table} WHERE id = ${id}`,
    truncate: `TRUNCATE ${table}`,
  }[kind];
  return database.write(table, statement, send);
}
