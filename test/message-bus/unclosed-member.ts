/** Joins a bus on the server whose URL is the argument, prints the first thing that happens, and closes nothing. */
import { createCache } from '#layers/client';
import { AdapterApi } from '#src/client/adapter-api.js';

const cache = createCache({ url: process.argv[2] });
cache.on('cacheError', () => {});
const alive = setInterval(() => {}, 1_000);
const outcome = await new Promise<string>((resolve) => {
  const bus = new AdapterApi(cache).busOf(
    'unclosed',
    'a',
  )?.({
    onOpen: () => bus?.send('open'),
    onClose: (refusal) => resolve(refusal === undefined ? 'down' : 'refused'),
    onMessage: resolve,
  });
});
clearInterval(alive);
process.stdout.write(outcome);
