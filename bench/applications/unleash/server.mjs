/** Starts Unleash, an admin tool for feature flags on Knex. It keeps the sessions of express-session in a table. */
import { createRequire } from 'node:module';

// Without these, Unleash would contact its makers. The option `telemetry: false` is ignored.
Object.assign(process.env, { CHECK_VERSION: 'false', SEND_TELEMETRY: 'false' });
const unleash = createRequire(import.meta.url)('unleash-server');

/** This is the only change to the application. */
export function track(db, followed) {
  db.client.pool.on('acquireSuccess', (_, client) => followed.track(client, { cache: true }));
}

/** Returns the instance of Knex. */
export async function start({ port, databaseUrl }) {
  let knex;
  await unleash.start({
    databaseUrl,
    db: { ssl: false },
    server: { host: '127.0.0.1', port, secret: 'benchmark' },
    authentication: { initialAdminUser: { username: 'admin', password: 'benchmark' } },
    // Seeding signs all users in at once, and their sessions must last as long as its result is kept.
    rateLimiting: { createUserMaxPerMinute: 100, simpleLoginMaxPerMinute: 100 },
    session: { ttlHours: 32 * 24 },
    preRouterHook(_app, _config, _services, _stores, db) {
      knex = db;
    },
  });
  return knex;
}

/** Unleash runs its migrations whenever it starts. */
export const install = start;
