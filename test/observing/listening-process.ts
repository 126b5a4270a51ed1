/**
 * Waits for an event about a change by another process. It must run until then.
 *
 *   node listening-process.js PORT
 */
import { createCache } from '#layers/client';

const cache = createCache(`redis://127.0.0.1:${process.argv[2]}`);
const changed = new Promise<string>((resolve) => {
  cache.on('invalidate', ({ key }) => {
    if (key === undefined) process.stdout.write('listens ');
    else resolve(key);
  });
});
process.stdout.write(await changed);
cache.close();
