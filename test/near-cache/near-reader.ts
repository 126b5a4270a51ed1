/**
 * A process with a near value. `node near-reader.js URL KEY` reads it repeatedly in one event of its event loop, so
 * that it handles no invalidation, and reports the last time at which it was certainly allowed to serve the old value.
 * With `when-asked` it reports what it reads after a message.
 */
import { once } from 'node:events';
import { createCache } from '#layers/client';
import { nowNs } from '../harness/rows.js';

/** A near cache reads the clock at least once in this many reads. The process may be preempted after that. */
const READS_PER_LOOK = 64;

const [, , url = '', key = '', way] = process.argv;

const cache = createCache({
  url,
  near: { maxBytes: '1mb', ttl: '5s' },
  ttl: '1h',
  deadline: '10s',
  earlyRefresh: false,
});
while (cache.stats().nearHits === 0) await cache.getOrLoad(key, () => 'new');
await new Promise((resolve) => process.send?.('near', resolve));

if (way === 'when-asked') {
  await once(process, 'message');
  process.send?.(await cache.getOrLoad(key, () => 'new'));
} else {
  const begunNs: number[] = [];
  do begunNs.push(nowNs());
  while ((await cache.getOrLoad(key, () => 'new')) === 'old');
  // The last one got the new value.
  process.send?.(begunNs.at(-2 - READS_PER_LOOK) ?? 0);
}
cache.close();
process.disconnect?.();
