/**
 * Takes the code from the guide's table of ORMs, compiles it in strict mode against the ORMs and the published types, and runs
 * it with a real PostgreSQL and a node. orms/guide-programs.ts has the application around each row.
 *
 * Some of these ORMs ask for Node.js 22 in their manifests, but what the programs use of them also works on Node.js 20.
 */
import assert from 'node:assert/strict';
import { mkdtempSync, readFileSync, writeFileSync } from 'node:fs';
import { rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, test } from 'vitest';
import { compile, runNode } from '../adapters/framework-specs.js';
import { checkout } from '../docs/page.js';
import { missingPostgres, type TestPostgres } from '../harness/postgres.js';
import { startNuthatch, type TestServer } from '../harness/servers.js';
import { skipFor } from '../harness/skip.js';
import { missingOrms } from './differential/queries.js';
import { installOrms, ORMS } from './orm-project.js';
import { PRISMA_SCHEMA, PROGRAMS } from './orms/guide-programs.js';
import { startServer } from './shop.js';

const SCHEMA = `
  CREATE SCHEMA billing;
  CREATE TABLE public.users (id int PRIMARY KEY, name text NOT NULL);
  CREATE TABLE billing.users (id int PRIMARY KEY, name text NOT NULL);
  INSERT INTO public.users VALUES (1, 'Ada of public.users'), (2, 'Bob of public.users');
  INSERT INTO billing.users VALUES (1, 'Ada of billing.users'), (2, 'Bob of billing.users');
  CREATE TABLE public.posts (
    id int PRIMARY KEY, user_id int NOT NULL REFERENCES public.users, title text NOT NULL,
    created timestamptz NOT NULL, meta jsonb NOT NULL, views bigint NOT NULL, body bytea NOT NULL);
  INSERT INTO public.posts SELECT n, n % 2 + 1, 'Post ' || n, '2024-02-29 23:59:59.123+05:30',
    '{ "tags": ["ü", null], "score": 1.5 }', 9007199254740992 + n, '\\x00ff80' FROM generate_series(1, 12) n;
  CREATE PUBLICATION nuthatch FOR TABLE public.users, billing.users, public.posts`;
const IMPORTS = `
  import assert from 'node:assert/strict';
  import pg from 'pg';
  import { checkQueries, type Tracking } from './cached-check.mjs';
  import { check, checkBusyPool, checkWarning, finish, followed, rename, standbyUrl, url, warnings } from './guide-check.mjs';`;

const rows = rowsOfGuide();

test('every row of the table of ORMs has a program, which uses all of its code', () => {
  assert.deepEqual([...rows.keys()], Object.keys(PROGRAMS));
  for (const row of rows.keys()) sourceOf(row);
});

describe('the table of ORMs in the guide', skipFor(missingPostgres || missingOrms), () => {
  let project: string;
  let postgres: TestPostgres;
  let node: TestServer;

  beforeAll(async () => {
    project = mkdtempSync(join(tmpdir(), 'nuthatch-orms-'));
    postgres = await startServer();
    node = await startNuthatch();
    await buildProject(project);
  });
  afterAll(() =>
    Promise.all([node?.stop(), postgres?.stop(), rm(project, { recursive: true, force: true })]),
  );

  for (const [row, program] of Object.entries(PROGRAMS))
    test(`works with ${row}`, async (t) => {
      const { version } = JSON.parse(
        readFileSync(join(ORMS, 'node_modules', program.package, 'package.json'), 'utf8'),
      );
      assert.ok(version.startsWith(`${row.split(' ')[1]}.`), `The installed version is ${version}.`);

      const urlOn = ({ url }: TestPostgres): string => url.replace(/postgres$/, nameOf(row));
      await postgres.sql(`CREATE DATABASE ${nameOf(row)}`);
      await postgres.sql(SCHEMA, urlOn(postgres));
      const urls = [`redis://127.0.0.1:${node.port}`, urlOn(postgres)];
      if (program.usesStandby) {
        const standby = await postgres.startStandby('standby');
        t.onTestFinished(() => standby.stop());
        urls.push(urlOn(standby));
      }
      await runNode(project, [`${nameOf(row)}.mjs`, ...urls]);
    });
});

/** Returns the code in each row of the table, by the row's first cell. */
function rowsOfGuide(): Map<string, string[]> {
  const guide = readFileSync(join(checkout, 'docs', 'guide', 'postgres.md'), 'utf8');
  const [, table] =
    /^\| ORM \|.*\n\|[-|]+\n((?:\|.*\n)+)/m.exec(guide) ?? assert.fail('The guide has no table of ORMs.');
  const lines = table.trimEnd().split('\n');
  return new Map(
    lines.map((line) => [line.split('|')[1].trim(), [...line.matchAll(/`(.+?)`/g)].map(([, code]) => code)]),
  );
}

function sourceOf(row: string): string {
  const pieces = rows.get(row) ?? [];
  const unused = new Set(pieces);
  const body = PROGRAMS[row].source((start) => {
    const code = pieces.find((piece) => piece.startsWith(start));
    assert.ok(code !== undefined, `The row of ${row} has no code that begins with ${start}`);
    unused.delete(code);
    return code;
  });
  assert.deepEqual([...unused], [], `The program for ${row} leaves out some code of its row.`);
  return `${IMPORTS}\n${body}\nawait finish(${PROGRAMS[row].closesItself ?? false});\n`;
}

/** Returns a name for the row's file and database. */
function nameOf(row: string): string {
  return row.toLowerCase().replace(/\W/g, '_');
}

/** Installs the ORMs and the built package in a directory, and compiles all programs there. */
async function buildProject(project: string): Promise<void> {
  await installOrms(project, ['guide-check.mts', 'cached-check.mts'], PRISMA_SCHEMA);
  const files = Object.keys(PROGRAMS).map((row) => [`${nameOf(row)}.mts`, sourceOf(row)]);
  for (const [name, source] of files) writeFileSync(join(project, name), source);
  await runNode(project, [...compile, ...files.map(([name]) => name)]);
}
