/** A full node keeps the sets and sorted sets in which other clients list the keys of their tags. */
import assert from 'node:assert/strict';
import { test } from 'vitest';
import { type EvictionPolicy, evictionPolicies } from '../../../store/index.js';
import { verifyStore } from '../../../store/store-checks.testkit.js';
import { nodeOf } from '../../cluster/replication/stores.testkit.js';
import { DirectClient, encodeAll } from '../../dispatch/direct-client.testkit.js';

const MEMORY_BYTES = 8 * 2 ** 20;
const PAGE = 'x'.repeat(10_000);

function nodeWith(policy: EvictionPolicy, memoryBytes = MEMORY_BYTES) {
  const node = nodeOf(memoryBytes);
  const { store } = node;
  store.eviction = policy;
  const client = new DirectClient(node);
  const run = (...commands: string[][]): string => client.send(encodeAll(...commands));
  let pages = 0;
  /** Writes twice as much as the node can hold. `around` adds further commands to each write. */
  const flood = (around = (write: string[]): string[][] => [write]): void => {
    for (let bytes = 0; bytes < 2 * memoryBytes; bytes += PAGE.length)
      assert.doesNotMatch(run(...around(['SET', `page:${pages++}`, PAGE, 'EX', '3600'])), /^-/m);
    while (store.reclaim());
    assert.ok(store.usedBytes <= memoryBytes);
    verifyStore(store);
  };
  const count = (keys: string[]): number => Number(run(['EXISTS', ...keys]).slice(1));
  return { node, run, flood, count };
}

const names = (prefix: string, length: number): string[] => Array.from({ length }, (_, i) => prefix + i);

for (const policy of evictionPolicies) {
  test(`sets and sorted sets outlast other keys, with or without a TTL (${policy})`, () => {
    const { run, flood, count } = nodeWith(policy);
    run(
      ['SADD', 'set', 'k'],
      ['ZADD', 'sorted', '1', 'k'],
      ['SADD', 'expiring', 'k'],
      ['HSET', 'hash', 'f', PAGE],
    );
    run(['SADD', 'replaced', 'k'], ['EXPIRE', 'expiring', '3600'], ['EXPIRE', 'hash', '3600']);
    flood();
    assert.deepEqual([count(['set', 'sorted', 'expiring']), count(['hash'])], [3, 0]);
    run(['SADD', 'set', 'more'], ['RENAME', 'sorted', 'renamed'], ['SET', 'replaced', PAGE, 'EX', '3600']);
    flood((write) => [['MULTI'], ['EXISTS', 'set'], write, ['EXEC']]);
    assert.equal(count(['set', 'renamed', 'expiring']), 3);
    // S3-FIFO protects a key that was written twice from such a flood.
    assert.equal(count(['replaced']), policy === 's3fifo' ? 1 : 0);
  });

  test(`a set of the largest size is kept (${policy})`, () => {
    const { run, flood, count } = nodeWith(policy);
    for (let i = 0; run(['SADD', 'tag', ...names(`${i}:`.padEnd(60), 100)]).startsWith(':'); i++);
    run(['EXPIRE', 'tag', '3600']);
    flood();
    assert.equal(count(['tag']), 1);
  });

  test(`beyond half of the memory, the sets that were not used for longest are evicted (${policy})`, () => {
    const { run, flood, count } = nodeWith(policy);
    const sets = names('tag:', 700);
    for (const key of sets) run(['SADD', key, PAGE], ['EXPIRE', key, '3600']);
    flood();
    const share = (count(sets) * PAGE.length) / MEMORY_BYTES;
    assert.ok(share > 0.4 && share <= 0.5, `${share}`);
    assert.deepEqual([count(sets.slice(0, 100)), count(sets.slice(-100))], [0, 100]);
  });

  test(`one eviction passes a bounded number of sets, and none of them is lost (${policy})`, () => {
    const { node, run, flood, count } = nodeWith(policy, 2 * MEMORY_BYTES);
    const sets = names('t', 40_000);
    for (const key of sets) run(['SADD', key, 'k'], ['EXPIRE', key, '3600']);
    node.store.evictOne();
    assert.equal(node.store.stats.evicted, 0);
    flood();
    assert.equal(count(sets), sets.length);
  });
}
