/** Makes each mistake twice, without listeners, and prints the codes of the warnings that each one causes. */
import { setTimeout as sleep } from 'node:timers/promises';
import { type Cache, createCache, type TicketOptions } from '#layers/client';

/** The second caller waits in vain for the first one, and then runs a query that takes longer than that wait. */
async function querySlowly(cache: Cache, options?: TicketOptions): Promise<void> {
  await cache.getOrTicket('slow', options);
  const { ticket } = await cache.getOrTicket('slow', options);
  await sleep(120);
  await ticket?.set(1);
}

const mistakes: Record<string, (cache: Cache) => unknown> = {
  'no mistake': async (cache) => {
    await Promise.all(['a', 'b'].map(cache.expire, cache));
    await Promise.all(['a', 'b'].map(cache.get, cache));
    await cache.has('k', { onOutcome: () => {}, signal: undefined } as never);
    await cache.deleteMany(['k'], { allowPending: true });
    await cache.set('k', 1, { ttl: 60_000 });
    await cache.getOrLoadMany(['a', 'b'], () => ({ a: 1, other: 2 }));
    await cache.set('k', { at: new Date(), all: new Map([[1, new Set([Number.NaN])]]) });
    await querySlowly(cache, { wait: 100 });
    await cache.delete(Number.NaN as never).catch(() => {});
    cache.on('cacheError', () => {});
    void cache.delete(Number.NaN as never);
  },
  'a number as a tag': (cache) => cache.getOrLoad('a\nb', (context) => (context.tags = [7 as never])),
  'an unknown duration': (cache) => cache.getOrLoad('k', (context) => (context.ttl = '10 moons' as never)),
  'too many tags': (cache) =>
    cache.getOrLoad('k', (context) => (context.tags = Array.from({ length: 501 }, (_, i) => `${i}`))),
  'a value that is too large': (cache) => cache.set('k', 'x'.repeat(2 ** 21)),
  'a rejection that nothing awaits': (cache) => void cache.delete(Number.NaN as never),
  'an option that reads ignore': async (cache) => {
    const options = { forceFresh: true } as never;
    await Promise.all([cache.get('k', options), cache.getMany(['k'], options), cache.has('k', options)]);
  },
  'an option that invalidations ignore': (cache) => cache.delete('k', { tags: ['users'] } as never),
  'a ttl in seconds': (cache) => cache.set('k', 1, { ttl: 600 }),
  'keys that were not asked for': (cache) => cache.getOrLoadMany(['bob', 'Ada'], () => ({ ada: 1, bob: 2 })),
  'a slow query with the default wait': (cache) => querySlowly(cache),
  'an unknown event': (cache) => cache.on('error' as never, () => {}),
};

const warnings: Record<string, string[]> = {};
for (const [name, mistake] of Object.entries(mistakes)) {
  warnings[name] = [];
  process.removeAllListeners('warning');
  process.on('warning', ({ code, message }: Error & { code?: string }) =>
    warnings[name].push(`${code} ${message}`),
  );
  for (const _times of [1, 2]) await mistake(createCache({ memory: { maxBytes: '1mb' } }));
  // A rejection is reported by a timer that was set before these.
  for (const _turns of [1, 2]) await sleep(2);
}
console.log(JSON.stringify(warnings));
