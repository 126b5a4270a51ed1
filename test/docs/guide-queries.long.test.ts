/** Runs the set-up in the guide to cached queries, which docs.long.test.ts cannot run because it needs PostgreSQL. */
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { readFileSync, writeFileSync } from 'node:fs';
import { rm } from 'node:fs/promises';
import { delimiter, join } from 'node:path';
import { promisify } from 'node:util';
import { test } from 'vitest';
import { missingPostgres, postgresPrograms } from '../harness/postgres.js';
import { startNuthatch } from '../harness/servers.js';
import { skipFor } from '../harness/skip.js';
import { CACHED, VISIT } from '../postgres/registered-application.js';
import { startServer } from '../postgres/shop.js';
import { blocksOf } from './blocks.js';
import { checkout, newFolder } from './page.js';

test('the example of cached queries leads to a hit', skipFor(missingPostgres), async (t) => {
  const page = 'docs/guide/postgres.md';
  const [setUp, start] = blocksOf(page, readFileSync(join(checkout, page), 'utf8'));
  const [postgres, node, folder] = [await startServer(), await startNuthatch(), newFolder()];
  t.onTestFinished(async () => {
    await Promise.all([postgres.stop(), node.stop(), rm(folder, { recursive: true, force: true })]);
  });
  await postgres.sql(
    `CREATE TABLE users (id int PRIMARY KEY, name text); INSERT INTO users VALUES (1, 'Ada')`,
  );
  writeFileSync(join(folder, 'visit.cjs'), VISIT);
  writeFileSync(
    join(folder, 'app.js'),
    `import pg from 'pg';
    import { visit } from './visit.cjs';
    console.log(await visit(new pg.Pool({ connectionString: process.env.DATABASE_URL, max: 1 })));`,
  );

  // In the checkout, npx would not find the command, because the package is not installed there.
  // A superuser needs no URL for the log, and the last line is an alternative.
  const script = (setUp.text + start.text.replace(/^(export NUTHATCH_POSTGRES_URL|NODE_OPTIONS).*/gm, ''))
    .replaceAll('npx nuthatch', `node "${join(checkout, 'bin', 'nuthatch.mjs')}"`)
    .replace('6379', String(node.port));
  const { stdout } = await promisify(execFile)('bash', ['-euo', 'pipefail', '-c', script], {
    cwd: folder,
    env: { PATH: [postgresPrograms, process.env.PATH].join(delimiter), DATABASE_URL: postgres.url },
  });
  assert.equal(stdout.trimEnd().split('\n').at(-1), CACHED);
});
