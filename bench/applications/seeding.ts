/** Fills the databases of a shop. Seeding takes up to a minute, so its result is kept for the rest of the month, in which its tokens stay valid. */
import { execFileSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { postgresPrograms } from '#test/harness/postgres.js';
import { today } from '../results.js';
import { Deployment, shopFile } from './deployment.js';
import { type Api, CUSTOMERS, caller, type Shop } from './traffic.js';

/** Publishes all tables that have a replica identity. Neither application has any other than a primary key. */
const PUBLISH = `DO $$ BEGIN EXECUTE 'CREATE PUBLICATION nuthatch FOR TABLE ' || (
  SELECT string_agg(conrelid::regclass::text, ', ') FROM pg_constraint
  WHERE contype = 'p' AND connamespace = 'public'::regnamespace); END $$`;

/** Gives both databases the same rows, and returns what the traffic must know about them. */
export async function fill(name: string, api: Api, plain: Deployment, cached: Deployment): Promise<Shop> {
  const sources = ['package-lock.json', 'server.mjs', 'api.mjs'];
  const hash = createHash('md5').update(`${today().slice(0, 7)} ${postgresPrograms} ${CUSTOMERS}`);
  for (const source of sources) hash.update(readFileSync(shopFile(name, source)));
  const directory = fileURLToPath(shopFile(name, 'node_modules/.seeds'));
  const file = join(directory, hash.digest('hex'));
  if (!existsSync(`${file}.json`)) {
    mkdirSync(directory, { recursive: true });
    await seed(name, api, file);
  }
  for (const { postgres } of [plain, cached]) {
    run('psql', '--quiet', '--no-psqlrc', '--set=ON_ERROR_STOP=1', `--file=${file}.sql`, postgres.url);
    await postgres.sql('ANALYZE');
  }
  await cached.postgres.sql(PUBLISH);
  return JSON.parse(readFileSync(`${file}.json`, 'utf8'));
}

async function seed(name: string, api: Api, file: string): Promise<void> {
  console.error(`Seeding ${name}.`);
  const deployment = await Deployment.start();
  try {
    const { port } = await deployment.startShop(name, { action: 'install' });
    const shop = await api.seed((token) => caller(port, token), CUSTOMERS);
    run('pg_dump', `--file=${file}.sql`, deployment.postgres.url);
    writeFileSync(`${file}.json`, JSON.stringify(shop));
  } finally {
    await deployment.stop();
  }
}

function run(program: string, ...args: string[]): void {
  execFileSync(join(postgresPrograms ?? '', program), args);
}
