/** One process of an application, which runs the reads that its parent sends, and reports what they have returned. */
import { createCache } from '#layers/client';

const [url, hiddenField] = process.argv.slice(2);
const cache = createCache({ url, prefix: 'classes:', deadline: '30s' });

/** Both classes have the same name and source, like two DTOs that differ only in their decorators. */
const views = Object.fromEntries(['public', 'admin'].map((view) => [view, class User {}]));

process.on('message', async (key: string) => {
  const [view] = key.split(':');
  const { loads } = cache.stats();
  const user = await cache.getOrLoad(key, () =>
    Object.assign(new views[view](), { [hiddenField]: 'secret' }),
  );
  await cache.settled();
  const isRight = user instanceof views[view] && Object.keys(user).join() === hiddenField;
  process.send?.(isRight ? (cache.stats().loads > loads ? 'load' : 'hit') : 'wrong');
});
process.on('disconnect', () => void cache.close());
