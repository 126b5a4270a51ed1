/**
 * Writes to a cache that is down without awaiting the results. It must end by itself, without an error.
 *
 *   node forgetful-process.js PORT
 */
import { createCache } from '#layers/client';

const cache = createCache({
  url: `redis://127.0.0.1:${process.argv[2]}`,
  prefix: 'forgetful:',
  invalidationDeadline: '300ms',
});
const failed = new Set<string>();
cache.on('cacheError', ({ operation }) => failed.add(operation));
cache.on('invalidationPending', ({ key }) => failed.add(key));
cache.set('to set', 1);
cache.delete('to delete');
cache.expire('to expire');
cache.clear();
process.on('exit', () => process.stdout.write([...failed].sort().join(', ')));
