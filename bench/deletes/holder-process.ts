/**
 * A client process that keeps one hot key near. It reads the key only when it is asked to, so that the bench knows that
 * the process has the key when it is deleted.
 *
 *   main ──HolderTask──> connects ──'ready'──> main ──'read'──> reads until the key is near ──'near'──> main
 */
import { pathToFileURL } from 'node:url';
import { createCache } from 'nuthatch';

export interface HolderTask {
  readonly url: string;
  readonly key: string;
}

/** A key that is read less often between two changes is not kept near. */
const NEAR_READS = 10;
const MOST_READS = 100_000;
/** Long, since processes of the bench are stopped. */
const DEADLINE_MS = 10_000;

async function run({ url, key }: HolderTask): Promise<void> {
  const cache = createCache({ url, near: 'hot', deadline: DEADLINE_MS });
  await cache.ready();
  process.on('message', async () => {
    const wanted = cache.stats().nearHits + NEAR_READS;
    for (let reads = 0; cache.stats().nearHits < wanted; reads += NEAR_READS) {
      if (reads >= MOST_READS) throw new Error(`${key} is not near after ${reads} reads`);
      for (let i = 0; i < NEAR_READS; i++) await cache.get(key);
    }
    process.send?.('near');
  });
  process.send?.('ready');
}

if (import.meta.url === pathToFileURL(process.argv[1] ?? '').href) {
  process.once('disconnect', () => process.exit());
  process.once('message', (task: HolderTask) => void run(task));
}
