/**
 * A process that reads products through a cache with default options. It warms its near cache up at full speed, and
 * then reads at a steady rate until it is stopped. It answers each message with its counts since the previous one.
 *
 * A read is stale if it returns an older version than the one whose delete had been acknowledged before it began.
 */
import { once } from 'node:events';
import { setTimeout as sleep } from 'node:timers/promises';
import { createCache, type Outcome } from 'nuthatch';
import { Zipf } from '../load/zipf.js';
import { SeededRandom } from '../random.js';
import { Database } from '../web/database.js';
import { ZIPF_EXPONENT } from '../web/workload.js';

export interface ReaderSetup {
  readonly url: string;
  readonly keys: number;
  readonly seed: number;
  readonly readsPerSecond: number;
  readonly databasePath: string;
  /** A second database, in which a version appears only after its delete has been acknowledged. */
  readonly acknowledgedPath: string;
}

export interface ReadCounts {
  reads: number;
  nearHits: number;
  staleReads: number;
  failedReads: number;
  /** The reads that gave up on the cache, and ran the loader instead. */
  bypasses: number;
}

const WARM_UP_READS = 6000;
const BATCH_READS = 20;

const [setup] = (await once(process, 'message')) as [ReaderSetup];
process.on('disconnect', () => process.exit());
const database = new Database(setup.databasePath);
const acknowledged = new Database(setup.acknowledgedPath);
const zipf = new Zipf(setup.keys, ZIPF_EXPONENT, new SeededRandom(setup.seed));
const cache = createCache({ url: setup.url });
await cache.ready();

const noCounts = (): ReadCounts => ({ reads: 0, nearHits: 0, staleReads: 0, failedReads: 0, bypasses: 0 });
let counts = noCounts();

function onOutcome(outcome: Outcome): void {
  if (outcome === 'near') counts.nearHits++;
  if (outcome === 'bypass') counts.bypasses++;
}

async function read(): Promise<void> {
  const id = zipf.rank() - 1;
  const oldestAllowed = acknowledged.versionOf(id);
  try {
    const { version } = await cache.getOrLoad(`product:${id}`, () => database.load(id), {
      ttl: '1h',
      onOutcome,
    });
    if (version < oldestAllowed) counts.staleReads++;
  } catch {
    counts.failedReads++;
  }
  counts.reads++;
}

const readBatch = () => Promise.all(Array.from({ length: BATCH_READS }, read));

while (counts.reads < WARM_UP_READS) await readBatch();
process.on('message', () => {
  process.send?.(counts);
  counts = noCounts();
});
process.send?.('ready');
for (;;) await Promise.all([readBatch(), sleep((1000 * BATCH_READS) / setup.readsPerSecond)]);
