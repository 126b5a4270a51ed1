import assert from 'node:assert/strict';
import { test } from 'vitest';
import { ScriptsWithClock, START_MS } from './lua/scripts-with-clock.testkit.js';
import { parsePendingLoad } from './pending-load.js';
import { onEachServer } from './redis-server.testkit.js';

const TOKEN = 'Wy2LCAN-O_Y.5j7.3r2ov';

async function parse(at: ScriptsWithClock, key: string) {
  const bytes = Buffer.from((await at.call('GET', key)) as string);
  return parsePendingLoad(bytes, 0, bytes.length);
}

onEachServer('a pending load', (connect) => {
  test('GET and the read script agree on its holder and its end, also after a renewal', async () => {
    const at = new ScriptsWithClock(await connect());
    await at.read('k', 'lease', TOKEN, 3_000);
    for (const leaseMs of [3_000, 7_000]) {
      const [status, leftMs, , holder] = (await at.run('read', 'k', 'lease', 'other', 1_000)) as unknown[];
      assert.deepEqual([status, leftMs], ['wait', leaseMs]);
      assert.deepEqual(await parse(at, 'k'), { holder, endsMs: START_MS + leaseMs });
      await at.run('renew', 'k', TOKEN, 7_000);
    }
  });

  test('a shared load lease, a write, a failure and a refresh are left to the script', async () => {
    const at = new ScriptsWithClock(await connect());
    await at.read('shared', '100', TOKEN);
    await at.run('beginWrite', 'written', TOKEN, 5_000, 64);
    await at.read('failed', 'lease', TOKEN);
    await at.run('fail', 'failed', TOKEN, 'down', 1_000);
    await at.run('put', 'refreshed', '', 60_000, 9_000, 3, 0);
    await at.read('refreshed', 'early', TOKEN);
    for (const key of ['shared', 'written', 'failed', 'refreshed'])
      assert.equal(await parse(at, key), undefined, key);
  });
});
