/** Connects the written queries, the generated ones and those of the ORMs to a tracked pool, and to a plain one. */
import { existsSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import pg from 'pg';
import type { TestContext } from 'vitest';
import { runNode } from '../../adapters/framework-specs.js';
import type { Seeded } from '../../harness/seeded.js';
import type { Shop } from '../shop.js';
import type { Query } from './comparison.js';
import type { Kind, RandomData } from './database.js';
import { QueryGenerator } from './generated-queries.js';
import { WRITTEN } from './written-queries.js';

const PROJECT = new URL('../../../../test/postgres/orms/', import.meta.url);
/** Concurrent loaders have to wait for each other's connections. */
const POOL_SIZE = 2;

export const ORMS = ['drizzle', 'kysely', 'knex', 'typeorm', 'prisma'];
export const missingOrms =
  !existsSync(new URL('node_modules', PROJECT)) && 'The ORMs are missing: npm run tool -- install';

type Keys = Record<'user' | 'team' | 'post' | 'email', number | string>;

/** Each module in ../orms exports such a function as `open`. Its loaders are listed by group and by name. */
export type OpenOrm = (
  config: pg.PoolConfig,
  track: (pool: pg.Pool) => pg.Pool,
) => Promise<{
  loaders: Record<string, Record<string, (keys: Keys) => PromiseLike<unknown>>>;
  close(): Promise<void>;
}>;

/** The variables keep Prisma from checking for updates, and from downloading the engine that only migrations need. */
export async function generatePrismaClient(project = fileURLToPath(PROJECT)): Promise<void> {
  await runNode(project, ['node_modules/prisma/build/index.js', 'generate', '--no-hints'], {
    CHECKPOINT_DISABLE: '1',
    PRISMA_SCHEMA_ENGINE_BINARY: process.execPath,
  });
}

export class Queries {
  readonly #test: TestContext;
  readonly #shop: Shop;
  readonly #data: RandomData;
  readonly #config: pg.PoolConfig;
  readonly #tracked: pg.Pool;
  readonly #plain: pg.Pool;
  readonly #isCaching: boolean;
  #statements = 0;

  constructor(test: TestContext, shop: Shop, data: RandomData, isCaching: boolean) {
    this.#isCaching = isCaching;
    this.#test = test;
    this.#shop = shop;
    this.#data = data;
    this.#config = { connectionString: shop.url('app'), max: POOL_SIZE };
    this.#tracked = shop.followed.track(quiet(new pg.Pool(this.#config)), { cache: isCaching });
    this.#plain = quiet(new pg.Pool(this.#config));
    for (const pool of [this.#tracked, this.#plain]) test.onTestFinished(() => pool.end());
  }

  written(): Query[] {
    return Object.entries(WRITTEN).flatMap(([group, texts]) => texts.map((text) => this.#ofSql(group, text)));
  }

  generated(random: Seeded, length: number): Query[] {
    const generator = new QueryGenerator(random);
    return Array.from({ length }, () => this.#ofSql('generated', generator.query()));
  }

  /** @param copies How often each loader is listed in a row, each time with other keys. */
  async ofOrm(orm: string, copies: number): Promise<Query[]> {
    const { open }: { open: OpenOrm } = await import(new URL(`${orm}.mjs`, PROJECT).href);
    const tracked = await open(this.#config, (pool) => this.#shop.followed.track(quiet(pool)));
    const plain = await open(this.#config, quiet);
    for (const { close } of [tracked, plain]) this.#test.onTestFinished(close);
    return Object.entries(tracked.loaders).flatMap(([group, loaders]) =>
      Object.keys(loaders).flatMap((name) =>
        Array.from({ length: copies }, () => this.#keys()).map((keys) => ({
          group,
          name: `${orm} ${name} ${JSON.stringify(keys)}`,
          tracked: () => loaders[name](keys),
          plain: () => plain.loaders[group][name](keys),
        })),
      ),
    );
  }

  #keys(): Keys {
    const kinds = ['user', 'team', 'post', 'email'] as const;
    return Object.fromEntries(kinds.map((kind) => [kind, this.#data.value(kind)])) as Keys;
  }

  #ofSql(group: string, template: string): Query {
    const values: unknown[] = [];
    const text = template.replace(
      /\$([a-z]+)/g,
      (_, kind: Kind) => `$${values.push(this.#data.value(kind))}`,
    );
    // The first run of a named statement on each connection is never a hit.
    const name = this.#isCaching ? '' : `statement${this.#statements++}`;
    const run = async (pool: pg.Pool): Promise<string[]> =>
      (await pool.query({ name, text, values, rowMode: 'array' })).rows
        .map((row) => JSON.stringify(row))
        .sort();
    return {
      group,
      name: `${text} [${values}]`,
      tracked: () => run(this.#tracked),
      plain: () => run(this.#plain),
    };
  }
}

/** The server may stop while a connection is still closing. */
function quiet(pool: pg.Pool): pg.Pool {
  return pool.on('error', () => {});
}
