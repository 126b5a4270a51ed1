/** Starts Medusa, a shop on MikroORM and Knex, whose own pool holds single `pg.Client`s. */
import { execFileSync } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, mkdirSync, symlinkSync, writeFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { fileURLToPath } from 'node:url';

Object.assign(process.env, { MEDUSA_DISABLE_TELEMETRY: 'true', LOG_LEVEL: 'error' });
const require = createRequire(import.meta.url);
const directory = process.cwd();

/** This is the only change to the application. Medusa does not pass `afterCreate` on to Knex, so it uses an event of the pool. */
export function track(container, followed) {
  const { pool } = container.resolve('__pg_connection__').client;
  pool.on('acquireSuccess', (_, client) => followed.track(client, { cache: true }));
}

export async function start({ port, databaseUrl }) {
  createProject(databaseUrl);
  const expressApp = require('express')();
  const { container } = await require('@medusajs/medusa/loaders/index').default({ directory, expressApp });
  await once(expressApp.listen(port, '127.0.0.1'), 'listening');
  return container;
}

/** Runs Medusa's migrations, creates a member of staff, and leaves the server running. */
export async function install(task) {
  createProject(task.databaseUrl);
  const migrate = `require('@medusajs/medusa/commands/db/migrate').default({
    directory: process.cwd(), executeAllLinks: true, skipScripts: true, skipSearch: true })`;
  execFileSync(process.execPath, ['-e', migrate], { stdio: 'inherit' });
  const container = await start(task);
  const [email, auth] = ['admin@example.com', container.resolve('auth')];
  const user = await container.resolve('user').createUsers({ email });
  const { authIdentity } = await auth.register('emailpass', { body: { email, password: 'benchmark' } });
  await auth.updateAuthIdentities({ id: authIdentity.id, app_metadata: { user_id: user.id } });
}

/** Medusa expects a project in the working directory, which is a temporary one, and is also XDG_CONFIG_HOME. */
function createProject(databaseUrl) {
  if (existsSync('medusa-config.js')) return;
  const http = { jwtSecret: 'benchmark', cookieSecret: 'benchmark', jwtExpiresIn: '1y' };
  const config = JSON.stringify({ projectConfig: { databaseUrl, http }, admin: { disable: true } });
  writeFileSync(
    'medusa-config.js',
    `module.exports = require('@medusajs/framework/utils').defineConfig(${config});`,
  );
  writeFileSync('package.json', '{ "name": "shop" }');
  mkdirSync('medusa');
  writeFileSync('medusa/config.json', '{ "telemetry": { "enabled": false } }');
  symlinkSync(fileURLToPath(new URL('node_modules', import.meta.url)), 'node_modules');
}
