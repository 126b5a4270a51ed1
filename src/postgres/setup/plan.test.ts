import assert from 'node:assert/strict';
import fc from 'fast-check';
import { test } from 'vitest';
import type { ServerStatus } from '../database/server-rules.pure.js';
import type { OwnerFacts, SettingFacts, SetupFacts, SetupTable } from './facts.pure.js';
import { planSetup, refusalsOf, type SetupOptions, type SetupPlan } from './plan.pure.js';

const setting: SettingFacts = { mayAlter: true, isOnCommandLine: false, isPending: false };
const status = {
  version: 15,
  database: 'shop',
  user: 'boss',
  isStandby: false,
  walLevel: 'logical',
  synchronousStandbyNames: '',
  slots: {},
  maxSlots: 10,
  maxSenders: 10,
} as ServerStatus;
const complete: SetupFacts = {
  status,
  hostRole: null,
  settings: { wal_level: setting, max_replication_slots: setting, max_wal_senders: setting },
  configured: {},
  ownSlots: [],
  senders: 0,
  role: {
    exists: true,
    hasLogin: true,
    hasReplication: true,
    hasConnect: true,
    mayManage: true,
    mayGrantConnect: true,
  },
  publication: { state: 'usable', comment: '', mayCreate: true, mayAlter: true },
  ownership: { publisher: 'boss', inherits: true, owners: [] },
  tables: [table('users', { published: 'by name' })],
};
const noRole = { ...complete.role, exists: false, hasLogin: false, hasReplication: false };

function table(name: string, facts: Partial<SetupTable> = {}): SetupTable {
  const able = { hasIdentity: true, hasKey: true, allowsFull: true, mayPublish: true };
  return {
    schema: 'public',
    name,
    owner: 'app',
    kind: 'table',
    obstacle: null,
    isOfExtension: false,
    published: 'no',
    ...able,
    ...facts,
  };
}

function rawPlan(facts: Partial<SetupFacts>, options: Partial<SetupOptions> = {}): SetupPlan {
  const defaults = { name: 'nuthatch', role: 'reader', exclude: [], include: [] };
  return planSetup(
    { ...complete, ...facts },
    { ...defaults, ...options },
    { address: 'db/a%20b', notes: [] },
  );
}

/** Returns the statements and the comments of a script, each on one line. */
function plan(...args: Parameters<typeof rawPlan>): { kind: string; sql: string; comments: string } {
  const result = rawPlan(...args);
  assert.ok('script' in result);
  const lines = result.script.split(/[\r\n]/);
  const join = (some: string[]): string => some.join(' ').replace(/ +/g, ' ').trim();
  return {
    kind: result.kind,
    sql: join(lines.filter((line) => !line.startsWith('--'))),
    comments: join(lines.filter((line) => line.startsWith('--')).map((line) => line.slice(2))),
  };
}

test('a complete set-up gets only comments, which end with the URL of the reader', () => {
  const { kind, sql, comments } = plan(
    { tables: [table('log', { hasIdentity: false, hasKey: false })] },
    { name: 'b' },
  );
  assert.deepEqual([kind, sql], ['complete', '']);
  assert.match(comments, /ALTER TABLE "public"."log" REPLICA IDENTITY FULL;.* nothing is missing/);
  assert.match(comments, /NUTHATCH_POSTGRES_URL.* name to 'b'\. postgres:\/\/reader:PASSWORD@db\/a%20b$/);
});

test('a standby and an old version are refused, and a * among the standbys is left to the user', () => {
  const starred = { ...status, synchronousStandbyNames: '*\nforged' };
  assert.deepEqual(refusalsOf({ ...starred, walLevel: 'replica', publication: 'missing' }), []);
  assert.match(refusalsOf({ ...status, version: 14, isStandby: true }).join(), /version 14.*standby/);
  const { kind, sql, comments } = plan({ status: starred });
  assert.deepEqual([kind, sql], ['incomplete', '']);
  assert.match(comments, /Replace the \* with the names of your standbys/);
});

test('a setting is changed with ALTER SYSTEM only where that works, and always needs a restart', () => {
  const having = (facts: Partial<SettingFacts>) => ({
    settings: { ...complete.settings, wal_level: { ...setting, ...facts } },
  });
  const cases: [Partial<SetupFacts>, string, RegExp][] = [
    [{}, 'ALTER SYSTEM SET wal_level = logical;', /inside a transaction/],
    [{ configured: { wal_level: 'logical' } }, '', /is pending/],
    [{ configured: null, ...having({ isPending: true }) }, '', /is pending/],
    [having({ mayAlter: false }), '', /ask a superuser to run: ALTER SYSTEM/],
    [
      { configured: { wal_level: 'logical' }, ...having({ isOnCommandLine: true }) },
      '',
      /-c wal_level=logical/,
    ],
    [{ hostRole: 'rds_superuser' }, '', /rds\.logical_replication/],
  ];
  for (const [facts, expected, pattern] of cases) {
    const { kind, sql, comments } = plan({ status: { ...status, walLevel: 'replica' }, ...facts });
    assert.deepEqual([kind, sql], ['incomplete', expected]);
    assert.match(comments, pattern);
    assert.match(comments, /Restart PostgreSQL/);
  }
});

test('the slots and connections of a running cache do not count against the limits', () => {
  const slot = { pid: 1, heldBytes: 0 };
  const full = { status: { ...status, slots: { a: slot, b: slot }, maxSlots: 2, maxSenders: 3 }, senders: 2 };
  assert.equal(
    plan(full).sql,
    'ALTER SYSTEM SET max_replication_slots = 12; ALTER SYSTEM SET max_wal_senders = 13;',
  );
  assert.equal(plan({ ...full, ownSlots: ['a', 'b'] }).kind, 'complete');
});

test('a role gets only what it lacks, in the way that its host allows', () => {
  const sqlFor = (role: Partial<SetupFacts['role']>, hostRole: string | null = null): string =>
    plan({ role: { ...complete.role, ...role }, hostRole }).sql;
  assert.equal(sqlFor({ hasLogin: false }), 'ALTER ROLE "reader" LOGIN;');
  assert.equal(sqlFor({ hasReplication: false }), 'ALTER ROLE "reader" REPLICATION;');
  assert.equal(
    sqlFor({ hasConnect: false, mayManage: false }),
    'GRANT CONNECT ON DATABASE "shop" TO "reader";',
  );
  assert.equal(sqlFor({ hasReplication: false }, 'rds_superuser'), 'GRANT rds_replication TO "reader";');
  assert.match(sqlFor(noRole), /"reader" LOGIN REPLICATION PASSWORD .*reader:%@db\/a%%20b', secret;/);
  assert.match(sqlFor(noRole, 'rds_superuser'), /"reader" LOGIN PASSWORD .* GRANT rds_replication/);
  assert.equal(sqlFor(noRole, 'neon_superuser'), '');
  assert.equal(sqlFor({ ...noRole, mayManage: false }), '');
});

test('no table is published unless it and its future partitions have a replica identity', () => {
  const facts = fc.record({
    kind: fc.constantFrom('table', 'partitioned', 'partition'),
    obstacle: fc.constantFrom(null, null, 'unlogged table', 'parts'),
    published: fc.constantFrom('no', 'filtered', 'by name'),
    hasIdentity: fc.boolean(),
    hasKey: fc.boolean(),
    allowsFull: fc.boolean(),
  });
  const isSafe = (one: Partial<SetupTable>): void => {
    const { sql } = plan({ tables: [table('t', one)] });
    const isLasting = one.hasIdentity && (one.kind === 'table' || (one.kind === 'partitioned' && one.hasKey));
    assert.equal(
      sql.includes('ADD TABLE'),
      isLasting && one.obstacle === null && one.published !== 'by name',
    );
    if (!one.hasIdentity) assert.equal(sql.includes('DROP TABLE'), one.published !== 'no');
  };
  fc.assert(fc.property(facts, isSafe), { numRuns: 1_000 });
});

test('thousands of tables are published in statements of 500, and the remarks stay short', () => {
  const tables = Array.from({ length: 2_402 }, (_, at) => table(`t${at}`, { hasIdentity: at % 2 === 0 }));
  const statements = plan({ tables }).sql.split(';');
  assert.deepEqual(
    statements.map((text) => text.split('ONLY').length - 1),
    [500, 500, 201, 0],
  );
  assert.match((rawPlan({ tables }) as { remarks: string }).remarks, /The SQL has 1191 more lines here/);
});

test('a name stays inside its quotes, and inside its comment', () => {
  const name = 'a"\n\\! b\r\u001b';
  const tables = [table(name), table(name, { hasIdentity: false })];
  assert.equal(
    plan({ tables, status: { ...status, database: name } }).sql,
    'ALTER PUBLICATION "nuthatch" ADD TABLE ONLY "public".U&"a""\\000a\\005c! b\\000d\\001b";',
  );
  assert.match(plan({ tables: [table('é')] }).sql, /^SET client_encoding = 'UTF8';/);
  assert.match(plan({}, { exclude: ["'$$\\\r*"] }).sql, /IS E'[\w :]+''\\u0024\\u0024\\u005c\\u000d\*';$/);
});

test('excluded names are stored beside the existing comment, and apply to later runs', () => {
  const tables = [
    table('Keys', { published: 'by name' }),
    table('job', { schema: 'boss' }),
    table('audit_1_log'),
  ];
  const having = (comment: string) => ({ tables, publication: { ...complete.publication, comment } });
  const label = 'Excluded by nuthatch postgres setup:';
  const drop = 'ALTER PUBLICATION "nuthatch" DROP TABLE ONLY "public"."Keys";';
  assert.equal(
    plan(having('Ours'), { exclude: ['public."Keys", boss', 'a*_*log'] }).sql,
    `COMMENT ON PUBLICATION "nuthatch" IS E'Ours\\u000a${label} public.keys, boss, a*_*log'; ${drop}`,
  );
  const stored = having(`Ours\n${label} keys, boss, audit*, gone`);
  assert.equal(plan(stored).sql, drop);
  assert.match(plan(stored).comments, /audit\* gone \(matches no table at present\)/);
  assert.equal(plan(stored, { exclude: ['gone', 'boss'] }).sql, drop);
  assert.match(
    plan(stored, { include: ['boss'] }).sql,
    /: keys, audit\*, gone';.* ADD TABLE ONLY "boss"."job";$/,
  );
  assert.match(
    plan({ tables, publication: { ...stored.publication, state: 'unusable' } }).sql,
    /COMMIT; COMMENT ON .* gone';/,
  );
  assert.match(JSON.stringify(rawPlan(stored, { exclude: ['kyes'] })), /wrong options.*Did you mean 'keys'/);
  assert.match(JSON.stringify(rawPlan(stored, { include: ['job'] })), /wrong options.*a whole entry/);
});

test('the remedy for the tables of another role depends on how it relates to the owner of the publication', () => {
  const unrelated = {
    name: 'app',
    isSuperuser: false,
    isInherited: false,
    inheritsPublisher: false,
    mayGrant: true,
  };
  const cases: [Partial<OwnerFacts>, Partial<SetupFacts['ownership']>, RegExp][] = [
    [{}, {}, /Run this, and then run this command again: GRANT "app" TO "boss"; Set/],
    [{}, { inherits: false }, /GRANT "app" TO "boss"; ALTER ROLE "boss" INHERIT;/],
    [{ mayGrant: false }, { publisher: 'chief' }, /Ask an .* as "chief": GRANT "app" TO "chief"; Set/],
    [{ isSuperuser: true }, {}, /of "app", run this command as that role\. Set/],
    [{ inheritsPublisher: true }, {}, /of "app", run this command as that role\. Set/],
    [{ isInherited: true }, { publisher: 'chief' }, /of "app", run this command as "chief"\. Set/],
    [{ isInherited: true }, {}, /GRANT USAGE ON SCHEMA "public" TO "boss";/],
  ];
  for (const [owner, publisher, pattern] of cases) {
    const ownership = { ...complete.ownership, ...publisher, owners: [{ ...unrelated, ...owner }] };
    const { sql, comments } = plan({ ownership, tables: [table('users', { mayPublish: false })] });
    assert.equal(sql, '');
    assert.match(comments, pattern);
  }
});

test('tables that look like queues are pointed out until they are published or excluded', () => {
  const suspects = ['Outbox', "$(queue) 'é", 'email_jobs'];
  const tables = [
    ...[...suspects, 'users', 'api_keys', 'jobsites'].map((name) => table(name)),
    table('version', { schema: 'pgboss' }),
    table('Outbox', { schema: 'tenant2' }),
  ];
  const [, flags = ''] = /setup "\$DATABASE_URL" (.*) Set NUTHATCH/.exec(plan({ tables }).comments) ?? [];
  assert.equal(flags, "--role reader --exclude Outbox '*queue*' email_jobs pgboss");
  const excluded = plan({ tables }, { exclude: flags.replaceAll("'", '').split(' ').slice(3) });
  assert.doesNotMatch(excluded.comments, /suggest/);
  const published = plan({ tables: tables.map((one) => ({ ...one, published: 'by name' })) });
  assert.equal(published.kind, 'complete');
  assert.doesNotMatch(published.comments, /suggest/);
});
