/** Fills the databases of an application. Seeding takes up to a minute, so its result is kept for the rest of the month, in which its tokens stay valid. */
import { execFileSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { postgresPrograms } from '#test/harness/postgres.js';
import { today } from '../results.js';
import { Deployment, projectFile } from './deployment.js';
import { type Api, caller, type Seed, USERS } from './traffic.js';

/** Like `nuthatch postgres setup`, this publishes all tables with a replica identity. These applications have no other than primary keys. */
const PUBLISH = `DO $$ BEGIN EXECUTE 'CREATE PUBLICATION nuthatch FOR TABLE ' || (
  SELECT string_agg(conrelid::regclass::text, ', ') FROM pg_constraint
  WHERE contype = 'p' AND connamespace = 'public'::regnamespace); END $$`;

/** Gives all databases the same rows, and returns what the traffic must know about them. */
export async function fill(name: string, api: Api, deployments: readonly Deployment[]): Promise<Seed> {
  const sources = ['package-lock.json', 'server.mjs', 'api.mjs'];
  const hash = createHash('md5').update(`${today().slice(0, 7)} ${postgresPrograms} ${USERS}`);
  for (const source of sources) hash.update(readFileSync(projectFile(name, source)));
  const directory = fileURLToPath(projectFile(name, 'node_modules/.seeds'));
  const file = join(directory, hash.digest('hex'));
  if (!existsSync(`${file}.json`)) {
    mkdirSync(directory, { recursive: true });
    await seed(name, api, file);
  }
  for (const { postgres, node } of deployments) {
    run('psql', '--quiet', '--no-psqlrc', '--set=ON_ERROR_STOP=1', `--file=${file}.sql`, postgres.url);
    await postgres.sql('ANALYZE');
    if (node !== undefined) await postgres.sql(PUBLISH);
  }
  return JSON.parse(readFileSync(`${file}.json`, 'utf8'));
}

async function seed(name: string, api: Api, file: string): Promise<void> {
  console.error(`Seeding ${name}.`);
  const deployment = await Deployment.start();
  try {
    const { port } = await deployment.startApplication(name, { action: 'install' });
    const created = await api.seed((token) => caller(api, port, token), USERS);
    run('pg_dump', `--file=${file}.sql`, deployment.postgres.url);
    writeFileSync(`${file}.json`, JSON.stringify(created));
  } finally {
    await deployment.stop();
  }
}

function run(program: string, ...args: string[]): void {
  execFileSync(join(postgresPrograms ?? '', program), args);
}
