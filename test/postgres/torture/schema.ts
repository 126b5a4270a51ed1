/**
 * The tables of the torture test, and the subjects that its readers and writers agree on (see history.ts).
 *
 *   users:ID, teams:ID    one row, or its absence
 *   orders:USER           the orders with this user_id, which move between users; owner_id has a copy, but is a look-up column
 *   signups:ID            a row that is absent until it is inserted, once
 *   settings              a whole table
 *   counters:ID           a row that the application processes write through their caching pools
 *   accounts:ID           the same, but they first read it under a lock
 *   tickets:ID            the same, but they also add a job to a table that is not published
 *   notes:ID, ...         one row of a quiet table
 *
 * Only faults change the quiet tables, so no later write can hide it if such a change is missed.
 */
import { nowNs } from '../../harness/rows.js';
import type { Seeded } from '../../harness/seeded.js';

export const USERS = 40;
/** No writer changes this user, its team, or any user with a higher ID. */
export const RESTING_USER = USERS + 1;
export const TEAMS = 8;
export const WRITTEN_TABLES = ['counters', 'accounts', 'tickets'] as const;
export const WRITTEN_ROWS = 2;
export const QUIET_TABLES = ['notes', 'prices', 'events', 'carts', 'items'] as const;
export const QUIET_ROWS = 2;

const ORDERS = 200;
const HOT_USERS = 2;
const SIGNUP_INTERVAL_MS = 500;

export const SCHEMA = `
CREATE TABLE users (id int PRIMARY KEY, team_id int NOT NULL);
CREATE TABLE teams (id int PRIMARY KEY, score int NOT NULL DEFAULT 0);
CREATE TABLE orders (id int PRIMARY KEY, user_id int NOT NULL, owner_id int);
CREATE INDEX ON orders (owner_id);
CREATE FUNCTION copy_user() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN NEW.owner_id = NEW.user_id; RETURN NEW; END';
CREATE TRIGGER copy_user BEFORE INSERT OR UPDATE ON orders FOR EACH ROW EXECUTE FUNCTION copy_user();
CREATE UNIQUE INDEX orders_by_user ON orders (user_id, id);
ALTER TABLE orders REPLICA IDENTITY USING INDEX orders_by_user;
CREATE TABLE signups (id bigint PRIMARY KEY);
CREATE TABLE settings (id serial PRIMARY KEY);
${WRITTEN_TABLES.map((table) => `CREATE TABLE ${table} (id int PRIMARY KEY, count int NOT NULL DEFAULT 0);`).join('\n')}
CREATE TABLE jobs (id serial PRIMARY KEY, ticket_id int NOT NULL, version int NOT NULL);
CREATE TABLE notes (id int PRIMARY KEY);
CREATE TABLE prices (id int PRIMARY KEY, cents int NOT NULL DEFAULT 0);
CREATE TABLE events (id int PRIMARY KEY) PARTITION BY RANGE (id);
CREATE TABLE all_events PARTITION OF events DEFAULT;
CREATE TABLE carts (id int PRIMARY KEY);
CREATE TABLE items (id int PRIMARY KEY, stock int NOT NULL DEFAULT 0);
INSERT INTO users SELECT id, id % ${TEAMS} FROM generate_series(0, ${USERS - 1}) id;
INSERT INTO users VALUES (${RESTING_USER}, ${TEAMS});
INSERT INTO teams SELECT generate_series(0, ${TEAMS});
${WRITTEN_TABLES.map((table) => `INSERT INTO ${table} SELECT generate_series(0, ${WRITTEN_ROWS - 1});`).join('\n')}
INSERT INTO orders SELECT id, id % ${USERS} FROM generate_series(1, ${ORDERS}) id;
${QUIET_TABLES.map((table) => `INSERT INTO ${table} SELECT generate_series(0, ${QUIET_ROWS - 1});`).join('\n')}
CREATE PUBLICATION nuthatch FOR TABLE users, teams, orders, signups, settings, ${WRITTEN_TABLES}, ${QUIET_TABLES}
  WITH (publish_via_partition_root);

CREATE TABLE versions (subject text PRIMARY KEY, version int NOT NULL);
CREATE FUNCTION versions_of(text[]) RETURNS json STABLE LANGUAGE sql AS
  'SELECT json_object_agg(subject, coalesce(version, 0)) FROM unnest($1) subject LEFT JOIN versions USING (subject)';
CREATE TABLE era AS SELECT 1 AS first_version;
CREATE FUNCTION raise_version(text) RETURNS int LANGUAGE sql AS 'INSERT INTO versions VALUES ($1, (TABLE era))
  ON CONFLICT (subject) DO UPDATE SET version = greatest(versions.version + 1, excluded.version) RETURNING version'`;

/** A few users change so often that loads race with commits. The others rest for long enough to show a lost invalidation. */
export function drawUser(random: Seeded): number {
  return random.below(random.chance(0.3) ? HOT_USERS : USERS);
}

/** Returns the ID of the signup that is inserted at this time. Readers start to ask for it a little earlier. */
export function currentSignup(): number {
  return Math.floor(nowNs() / 1e6 / SIGNUP_INTERVAL_MS);
}
