/**
 * Works for a while with a cache that cannot be reached, and never closes it. The process must exit by itself.
 *
 *   node finished-job.js OPTIONS-AS-JSON
 */
import dns from 'node:dns';
import { setTimeout as sleep } from 'node:timers/promises';
import { createCache } from '#layers/client';

// Like a resolver that gets no answer, this keeps the process alive for longer than an attempt to connect lasts.
dns.lookup = ((_host: string, _options: unknown, done: (error: Error) => void) => {
  setTimeout(done, 5_000, new Error('the name server does not answer'));
}) as never;

const cache = createCache(JSON.parse(process.argv[2]));
cache.on('reachable', () => {});
for (let row = 0; row < 8; row++) await cache.getOrLoad(`row:${row}`, () => sleep(1_000, row));
