import assert from 'node:assert/strict';
import { test } from 'vitest';
import { returnAnswer } from '../engine.js';
import { readScript } from './lua/read.js';
import { removeScript } from './lua/remove.js';
import { called, hit, PLAIN, withDriver } from './redis-driver.testkit.js';

test('after a delete, the first read that asks for a load lease sends no GET', async () => {
  await withDriver({ tracks: false }, async ({ driver, peer }) => {
    const removed = driver.remove('k', 5_000);
    await called(peer, removeScript, 'k');
    peer.write(':1\r\n');
    await removed;

    const look = driver.read('k', 'look', 5_000, returnAnswer);
    assert.deepEqual(await peer.request(), ['GET', 'k']);
    peer.write('_\r\n');
    assert.equal((await look).status, 'miss');

    const first = driver.read('k', 'lease', 5_000, returnAnswer);
    assert.deepEqual((await peer.request()).slice(0, 4), ['EVALSHA', readScript.hash, '1', 'k']);
    peer.write(hit('"of another process"'));
    assert.equal((await first).value, 'of another process');

    const second = driver.read('k', 'lease', 5_000, returnAnswer);
    assert.deepEqual(await peer.request(), ['GET', 'k']);
    peer.write(PLAIN);
    await called(peer, readScript, 'k');
    peer.write(hit('1'));
    await second;
  });
});
