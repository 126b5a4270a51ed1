/** Follows a database with an in-memory cache, and sends its warnings to the parent process. */
import { createCache } from '#layers/client';
import { followPostgres } from '#src/postgres/index.js';

process.on('warning', ({ message }) => process.send?.(message));
process.on('disconnect', () => process.exit());
await followPostgres(createCache({ memory: { maxBytes: '1mb' } }), { url: process.argv[2] }).ready();
