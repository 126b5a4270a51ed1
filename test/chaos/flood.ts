/** Keeps the primaries full of values that have a TTL, so that they evict all the time. The keys of the test have none. */
import { slotOf } from './keys.js';
import { ask } from './products.js';
import { pause, type RealCluster } from './real-cluster.js';

const MEMORY_MB = 32;
export const FLOODED_FLAGS = ['--eviction', 'volatile-lru', '--max-memory', `${MEMORY_MB}mb`];

const PAUSE_MS = 200;
/** Writes a megabyte, in ten values. */
const WRITE_JUNK = `
for i = 1, 10 do redis.call('SET', KEYS[1] .. i, string.rep('x', 110000), 'EX', 3600) end`;

/** Resolves when the primary of each group of keys is full. The function that it returns stops the flood. */
export async function beginFlood(
  cluster: RealCluster,
  password: string,
  tags: readonly string[],
): Promise<() => Promise<void>> {
  let count = 0;
  const write = async (tag: string, megabytes: number): Promise<string> => {
    const primary = await cluster.primaryOf(slotOf(tag));
    if (primary === undefined) return '';
    for (let i = 0; i < megabytes; i++)
      await ask(primary, password, ['EVAL', WRITE_JUNK, '1', `{${tag}}:junk:${count++}:`]);
    return String(await ask(primary, password, ['INFO', 'stats']));
  };
  for (const info of await Promise.all(tags.map((tag) => write(tag, MEMORY_MB))))
    if (!/evicted_keys:[1-9]/.test(info)) throw new Error('A primary has not evicted any key.');
  let isOver = false;
  const flooding = (async () => {
    for (; !isOver; await pause(PAUSE_MS)) await Promise.all(tags.map((tag) => write(tag, 1)));
  })();
  return () => {
    isOver = true;
    return flooding;
  };
}
