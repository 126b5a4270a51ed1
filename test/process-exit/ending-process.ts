/** Loads a key and exits at once, like a script: `node ending-process.js URL KEY`. */
import { createCache } from '#layers/client';

const [url, key] = process.argv.slice(2);
const cache = createCache({ url, deadline: '10s' });
await cache.ready();
await cache.getOrLoad(key, () => 'loaded by a process that has ended');
process.exit();
