/** Follows the database whose URL is the argument, prints its role, and never calls `close`. */
import { CacheMemory, createCache } from '#layers/client';
import { followPostgres } from '#src/postgres/index.js';

const followed = followPostgres(createCache({ memory: new CacheMemory() }), { url: process.argv[2] });
await followed.ready();
await followed.getOrLoad('users', () => [], { dependsOn: { users: true } });
process.stdout.write(followed.stats().role);
