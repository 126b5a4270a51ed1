/** Compiles ../postgres/orms/restored-rows.mts against the published types, and runs it in two processes with a real PostgreSQL. */
import assert from 'node:assert/strict';
import { mkdtempSync } from 'node:fs';
import { rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'vitest';
import { compile, runNode } from '../adapters/framework-specs.js';
import { missingPostgres } from '../harness/postgres.js';
import { startNuthatch } from '../harness/servers.js';
import { skipFor } from '../harness/skip.js';
import { missingOrms } from '../postgres/differential/queries.js';
import { installOrms } from '../postgres/orm-project.js';
import { startServer } from '../postgres/shop.js';

const SCHEMA = `
  CREATE TABLE users (id int PRIMARY KEY, name text NOT NULL, hash text NOT NULL, bio text NOT NULL);
  CREATE TABLE orders (
    id bigint PRIMARY KEY, user_id int NOT NULL REFERENCES users, total numeric(10, 2) NOT NULL,
    created timestamptz NOT NULL, receipt bytea NOT NULL);
  INSERT INTO users VALUES (1, 'Ada', 'secret', 'Mathematician');
  INSERT INTO orders SELECT 9007199254740992 + n, 1, 19.99, '2024-02-29 12:00:00.123Z', '\\x00ff' FROM generate_series(1, 10) n`;
const PRISMA_SCHEMA = `
  generator client {
    provider            = "prisma-client"
    output              = "generated"
    importFileExtension = "js"
  }
  datasource db {
    provider = "postgresql"
  }
  model users {
    id     Int      @id
    name   String
    orders orders[]
  }
  model orders {
    id      BigInt   @id
    user_id Int
    user    users    @relation(fields: [user_id], references: [id])
    total   Decimal
    created DateTime @db.Timestamptz
    receipt Bytes
  }`;

test(
  'the rows of ORMs are restored in another process, as their types say',
  skipFor(missingPostgres || missingOrms),
  async (t) => {
    const project = mkdtempSync(join(tmpdir(), 'nuthatch-rows-'));
    const [postgres, node] = await Promise.all([startServer(), startNuthatch()]);
    t.onTestFinished(async () => {
      await Promise.all([node.stop(), postgres.stop(), rm(project, { recursive: true, force: true })]);
    });
    await postgres.sql(SCHEMA);
    await installOrms(project, ['restored-rows.mts'], PRISMA_SCHEMA);
    await runNode(project, [...compile, 'restored-rows.mts']);
    const loads = async (): Promise<unknown> =>
      JSON.parse(
        await runNode(project, ['restored-rows.mjs', `redis://127.0.0.1:${node.port}`, postgres.url]),
      );

    const all = [
      'Prisma',
      'Drizzle',
      'Sequelize',
      'Mongoose',
      'Mongoose, lean',
      'TypeORM',
      'MikroORM',
      'class-transformer',
    ];
    assert.deepEqual(await loads(), all);
    // The second process has to load the classes that neither it nor TypeORM has registered.
    assert.deepEqual(await loads(), ['MikroORM']);
  },
);
