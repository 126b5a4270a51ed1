/**
 * The ways in which two tenants can be alike or differ. Each case has the schemas `@first`, `@model` and `@other`, which send a query in this
 * order, and `@shared`, which comes second in their search paths. The model's tree is the one that could be carried over to the other tenant.
 */
import type { tenantMutants } from '#src/postgres/pools/mutants.testkit.js';

export interface TenantCase {
  /** Runs in the schemas of the model and of the other tenant, after TABLES. */
  readonly both?: string;
  /** Runs in the schema of the other tenant, after that. */
  readonly other?: string;
  /** `@own` stands for the schema of the tenant that sends it. */
  readonly text?: string;
  readonly path?: string;
  /** True if each tenant has a role with the name of its schema. */
  readonly hasRoles?: true;
  /** True if the other tenant needs no tree of its own. */
  readonly shares?: true;
  readonly mutant?: keyof typeof tenantMutants;
}

export const TABLES = `CREATE TABLE teams (id int PRIMARY KEY, name text);
  CREATE TABLE users (id int PRIMARY KEY, team_id int, name text);
  CREATE INDEX by_team ON users (team_id);
  ALTER PUBLICATION nuthatch ADD TABLE teams, users`;
export const JOIN = 'SELECT u.*, t.name FROM users u JOIN teams t ON t.id = u.team_id WHERE u.id = $1';

const MEMBERS = 'SELECT name FROM users WHERE team_id = $1';
const BY_NAME = 'SELECT id FROM users WHERE name = $1';
const LOWER = 'SELECT lower(name::varchar) FROM users WHERE id = $1';
const MOOD = `CREATE TYPE mood AS ENUM ('good'); ALTER TABLE users ADD mood mood, ADD moods mood[]`;
const LONG = 'long'.repeat(17);
const constant = (head: string, type = 'text'): string =>
  `CREATE FUNCTION ${head} RETURNS ${type} RETURN NULL::${type}`;
const partitioned = (
  table: string,
): string => `CREATE TABLE ${table} (id int PRIMARY KEY) PARTITION BY HASH (id);
  CREATE TABLE ${table}0 PARTITION OF ${table} FOR VALUES WITH (MODULUS 1, REMAINDER 0); ALTER PUBLICATION nuthatch ADD TABLE ${table}`;
const rebuilt = (columns: string): string =>
  `DROP TABLE users; CREATE TABLE users (${columns}); CREATE INDEX ON users (team_id); ALTER PUBLICATION nuthatch ADD TABLE users`;

export const CASES: Readonly<Record<string, TenantCase>> = {
  'equal schemas': { shares: true },
  'a role for each tenant': { hasRoles: true, path: '"$user", @shared', shares: true },
  'the schema in the text': {
    text: 'SELECT @own.users.name FROM "@own"."users" JOIN @own.teams t ON t.id = team_id WHERE users.id = $1',
    path: 'public',
    shares: true,
  },
  'a table that all tenants have in common': {
    text: 'SELECT FROM users u JOIN plans p ON p.id = u.team_id JOIN @shared.plans q ON q.id = p.id WHERE u.id = $1',
    shares: true,
  },
  'an enum for each tenant': { both: MOOD, text: `${JOIN} AND mood = 'good'::mood`, shares: true },
  'functions that the query does not name': { both: constant('unused()'), shares: true },
  'partitioned tables': {
    both: partitioned('events'),
    text: 'SELECT FROM events WHERE id = $1',
    shares: true,
  },
  'a write': { text: `${JOIN} FOR UPDATE`, shares: true },
  'a text that can only be analyzed as it is': {
    text: `${MEMBERS} AND name > date '2000-01-01' || 'a' GROUP BY id = 1, id ORDER BY id = 1`,
    shares: true,
  },
  'a regclass literal': { text: `SELECT 'teams'::regclass FROM users`, shares: true },
  'other statistics': {
    other: `INSERT INTO users SELECT n, n % 2 FROM generate_series(1, 500) n; ANALYZE users`,
    text: MEMBERS,
    shares: true,
  },
  'another replica identity': {
    other: 'ALTER TABLE users REPLICA IDENTITY FULL',
    text: MEMBERS,
    shares: true,
  },
  'a trigger, which no read can fire': {
    other:
      'CREATE TRIGGER quiet BEFORE UPDATE ON users FOR EACH ROW EXECUTE FUNCTION suppress_redundant_updates_trigger()',
    shares: true,
  },
  'other partitions': {
    both: partitioned('events'),
    other:
      'DROP TABLE events0; CREATE TABLE events1 PARTITION OF events FOR VALUES WITH (MODULUS 2, REMAINDER 1)',
    text: 'SELECT FROM events WHERE id = $1',
    shares: true,
  },
  'a migration of another table': { other: 'ALTER TABLE teams ADD size int', text: MEMBERS, shares: true },

  'another order of the columns': {
    both: 'CREATE TABLE pairs (id int PRIMARY KEY, a int, b int); ALTER PUBLICATION nuthatch ADD TABLE pairs',
    other:
      'ALTER TABLE pairs RENAME a TO c; ALTER TABLE pairs RENAME b TO a; ALTER TABLE pairs RENAME c TO b',
    text: 'SELECT FROM pairs p (id, first) JOIN users u ON u.id = p.first WHERE p.id = $1',
    mutant: 'ignoresColumnOrder',
  },
  'a table that is not published': { other: 'ALTER PUBLICATION nuthatch DROP TABLE teams' },
  'a table with an heir': { other: 'CREATE TABLE guests () INHERITS (users)' },
  'a rule that turns a write into a read': {
    both: 'CREATE RULE reads AS ON DELETE TO users DO INSTEAD SELECT id FROM teams',
    other: 'DROP RULE reads ON users',
    text: 'WITH kept AS (TABLE teams) DELETE FROM users',
    mutant: 'ignoresRules',
  },
  'a dropped column': {
    other: `${rebuilt('id int PRIMARY KEY, old int, team_id int, name text')}; ALTER TABLE users DROP old`,
  },
  'another type': {
    other: rebuilt('id int PRIMARY KEY, team_id date, name text'),
    text: MEMBERS,
    mutant: 'ignoresTypes',
  },
  'a domain for each tenant': {
    both: 'CREATE DOMAIN label AS text',
    other: 'DROP DOMAIN label; CREATE DOMAIN label AS date',
    text: `${MEMBERS} AND $2::label IS NULL`,
    mutant: 'ignoresOwnTypes',
  },
  'an array of such a domain': {
    both: 'CREATE DOMAIN label AS text',
    other: 'DROP DOMAIN label; CREATE DOMAIN label AS date',
    text: `${MEMBERS} AND $2::_label IS NULL`,
    mutant: 'ignoresOwnTypes',
  },
  'another collation': {
    both: 'CREATE INDEX ON users (name)',
    other: 'ALTER TABLE users ALTER name TYPE text COLLATE public.loose',
    text: 'SELECT FROM teams t JOIN users u USING (name) WHERE u.id = $1 AND u.name = $2',
    mutant: 'ignoresCollations',
  },
  'a collation for each tenant': {
    both: 'CREATE INDEX ON users (name); CREATE COLLATION own FROM "C"',
    other: 'DROP COLLATION own; CREATE COLLATION own FROM public.loose',
    text: `${BY_NAME} COLLATE own`,
  },
  'another index': {
    other: 'CREATE UNIQUE INDEX ON users (team_id)',
    text: MEMBERS,
    mutant: 'ignoresIndexes',
  },
  'other privileges': { other: 'REVOKE SELECT ON users FROM PUBLIC', mutant: 'ignoresPrivileges' },
  'a schema of the path without USAGE': {
    other: 'REVOKE USAGE ON SCHEMA @other FROM PUBLIC; CREATE TABLE @shared.users (LIKE users INCLUDING ALL)',
    text: MEMBERS,
  },
  'a schema of the text without USAGE': {
    other: 'REVOKE USAGE ON SCHEMA @other FROM PUBLIC',
    text: 'SELECT FROM @own.users',
    path: 'public',
    mutant: 'ignoresUsage',
  },
  'a missing table': { other: 'DROP TABLE teams' },
  'a table that hides a common one': {
    other: 'CREATE TABLE plans (id int PRIMARY KEY)',
    text: 'SELECT FROM plans WHERE id = $1',
  },
  'a view in place of a table': {
    other: 'DROP TABLE teams; CREATE VIEW teams AS SELECT id, name FROM users',
  },
  'a view for each tenant': {
    both: 'CREATE VIEW names AS SELECT id FROM users',
    other: 'CREATE OR REPLACE VIEW names AS SELECT id FROM teams',
    text: 'SELECT FROM names WHERE id = $1',
  },
  'a common view of one tenant': {
    other: 'CREATE VIEW @shared.names AS SELECT id FROM @model.users',
    text: 'SELECT FROM names JOIN users USING (id) WHERE id = $1',
    mutant: 'sharesHiddenTables',
  },
  'a policy': {
    other: `ALTER TABLE users ENABLE ROW LEVEL SECURITY; CREATE POLICY own ON users USING (name = current_setting('app.name'))`,
    mutant: 'ignoresPolicies',
  },
  'a common policy that reads one tenant': {
    other:
      'ALTER TABLE @shared.plans ENABLE ROW LEVEL SECURITY; CREATE POLICY own ON @shared.plans USING (id IN (SELECT id FROM @model.users))',
    text: 'SELECT FROM plans JOIN users USING (id) WHERE id = $1',
    mutant: 'sharesHiddenTables',
  },
  'a partition in place of a table': {
    both: 'CREATE TABLE events0 (id int PRIMARY KEY)',
    other: `DROP TABLE events0; ${partitioned('events')}`,
    text: 'SELECT FROM events0 WHERE id = $1',
  },
  'a function that hides a built-in one': {
    other: constant('lower(varchar)'),
    text: LOWER,
    mutant: 'ignoresFunctions',
  },
  'a function with escapes in its name': {
    other: constant('lower(varchar)'),
    text: LOWER.replace('lower', String.raw`U&"\006Cower"`),
  },
  'a table with a name that is cut off': {
    other: `CREATE TABLE @shared.${LONG} (); CREATE TABLE ${LONG} ()`,
    text: `SELECT FROM ${LONG}`,
  },
  'a common function': {
    other: constant('@shared.total()'),
    text: 'SELECT total() FROM users',
    mutant: 'sharesFunctions',
  },
  'an operator': {
    other: `${constant('alike(text, int)', 'bool')}; CREATE OPERATOR || (leftarg = text, rightarg = int, function = alike)`,
    text: 'SELECT name || id FROM users',
    mutant: 'ignoresOperators',
  },
  'a common overload for the enum of one tenant': {
    both: MOOD,
    other: constant('@shared.to_json(mood)'),
    text: 'SELECT to_json(mood) FROM users',
    mutant: 'ignoresOverloads',
  },
  'a cast for the rows of one tenant': {
    other: `${constant('spelled(users)', 'json')}; CREATE CAST (users AS json) WITH FUNCTION spelled`,
    text: 'SELECT to_json(u) FROM users u',
    mutant: 'ignoresOverloads',
  },
  'the schema of one tenant in the text': {
    text: 'SELECT FROM @model.users JOIN teams USING (id) WHERE id = $1',
  },
  'the same with an alias of that name': {
    other: 'ALTER PUBLICATION nuthatch DROP TABLE @model.users',
    text: 'SELECT FROM @model.users AS @model WHERE @model.id = $1',
    mutant: 'ignoresQualifiers',
  },
};
