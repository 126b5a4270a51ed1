/** Loads one library, connects, and reads one key. It imports nothing else that takes time. */
import { createRequire } from 'node:module';

export interface Start {
  readonly importMs: number;
  readonly firstHitMs: number;
  readonly residentMb: number;
}

const [library, url] = process.argv.slice(2);
const require = createRequire(import.meta.url);
const startMs = performance.now();
const loaded = require(library);
const loadedMs = performance.now();
const value = await (library === 'redis' ? readWithNodeRedis(loaded) : readWithNuthatch(loaded));
const start: Start = {
  importMs: loadedMs - startMs,
  firstHitMs: performance.now() - loadedMs,
  residentMb: process.memoryUsage.rss() / 1024 ** 2,
};
if (value !== 'Ada') throw new Error(`The read has returned ${value}.`);
process.stdout.write(JSON.stringify(start), () => process.exit());

async function readWithNodeRedis({ createClient }: typeof import('redis')): Promise<unknown> {
  const client = await createClient({ url }).connect();
  return JSON.parse((await client.get('name')) ?? '');
}

function readWithNuthatch({ createCache }: typeof import('nuthatch')): Promise<unknown> {
  return createCache({ url }).getOrLoad('name', () => 'a miss');
}
