/** Tests missed deadlines, broken connections and closing. */

import assert from 'node:assert/strict';
import { ALL_VALUES } from '#src/engines/changes/interest.testkit.js';
import { returnAnswer } from '#src/engines/drivers/engine.js';
import type { Cases } from './conformance.js';
import { failsWith, payload } from './world.js';

/** The error codes that a call may have when its connection is lost. */
const LOST = ['CONNECTION_LOST', 'NOT_CONNECTED', 'UNRESPONSIVE', 'DEADLINE'];

export const connectionFailures: Cases = {
  async 'a call that is not answered is rejected at its deadline'(stage) {
    const { network } = stage.world;
    if (network === undefined) return;
    const { engine } = await stage.client();
    const key = stage.key();
    network.hang();
    try {
      const calls: readonly Promise<unknown>[] = [
        engine.read(key, 'lease', 50, returnAnswer),
        engine.fill(key, 'token', payload(1), 50),
        engine.fail(key, 'token', 'error', 100, 50),
        engine.renew(key, 'token', 50),
        engine.put(key, payload(1), 50),
        engine.remove(key, 50),
        engine.markStale(key, 50),
        engine.beginWrite(key, 50),
        engine.clear(key, 50),
      ];
      await Promise.all(calls.map((call) => assert.rejects(call, failsWith(['DEADLINE'], true))));
    } finally {
      network.resume();
    }
  },

  async 'a load lease that is granted after the deadline is released'(stage) {
    const { network } = stage.world;
    if (network === undefined) return;
    const [a, b] = await stage.clients(2);
    const [missed, stale, written] = [stage.key('missed'), stage.key('stale'), stage.key('written')];
    await a.put(stale, 'old');
    await a.markStale(stale);
    network.hang();
    // This call has a long deadline, which keeps the connection from counting as broken on a busy machine.
    const patient = a.read(stage.key('patient'), 'look');
    try {
      const calls: readonly Promise<unknown>[] = [
        a.engine.read(missed, 'lease', 50, returnAnswer),
        a.engine.read(stale, 'early', 50, returnAnswer),
        a.engine.beginWrite(written, 50),
      ];
      await Promise.all(calls.map((call) => assert.rejects(call, failsWith(['DEADLINE'], true))));
    } finally {
      network.resume();
    }
    await patient;
    // The answer to a later call proves that the earlier calls have been executed.
    await a.read(stage.key('behind'), 'look');
    assert.equal(a.count('unreachable'), 0);
    for (const key of [missed, stale, written]) await b.leaseInTime(key);
  },

  async 'a lost connection is reopened, and calls are rejected immediately in the meantime'(stage) {
    const { network } = stage.world;
    if (network === undefined) return;
    const a = await stage.client({ near: ALL_VALUES });
    const key = stage.key();
    await a.put(key, 1);
    await a.hit(key);
    assert.equal(a.count('untrusted'), 0);
    assert.equal(a.count('reachable'), 1);
    network.hang();
    const under = assert.rejects(a.read(key), failsWith(LOST, true));
    network.cut();
    await under;
    if (stage.traits.tracks) await a.hears('untrusted');
    await a.hears('unreachable');
    await assert.rejects(a.read(key), failsWith(LOST, true));
    network.resume();
    await a.hears('reachable', undefined, 2);
    assert.equal(await a.hit(key), 1);
  },

  async 'calls that timed out without a connection do not delay later ones'(stage) {
    const { network } = stage.world;
    if (network === undefined) return;
    const a = await stage.client();
    const key = stage.key();
    await a.put(key, 1);
    network.hang();
    const under = assert.rejects(a.read(key), failsWith(LOST, true));
    network.cut();
    try {
      await under;
      await a.hears('unreachable');
      // The deadlines differ, so that the calls time out in the order in which they were made.
      const calls = [50, 100, 150].map((ms) => a.engine.remove(key, ms));
      await Promise.all(calls.map((call) => assert.rejects(call, failsWith(LOST, true))));
    } finally {
      network.resume();
    }
    await a.hears('reachable', undefined, 2);
    await a.put(key, 2);
    assert.equal(await a.hit(key), 2);
  },

  async 'after `close` every call is rejected, and nothing is reported'(stage) {
    const [a, b] = await stage.clients(2, { near: ALL_VALUES });
    const key = stage.key();
    await a.put(key, 1);
    await a.hit(key);
    const before = a.told.length;
    a.engine.close();
    // Closing releases a read lease, so the near cache may be told to stop serving the node's values.
    assert.deepEqual(
      a.told.slice(before).filter(({ what }) => what !== 'untrusted'),
      [],
    );
    const told = a.told.length;
    a.engine.close();
    await assert.rejects(a.engine.ready(), failsWith(['CLOSED'], false));
    await assert.rejects(a.read(key), failsWith(['CLOSED'], false));
    await assert.rejects(a.remove(key), failsWith(['CLOSED'], false));
    await assert.rejects(a.clear(''), failsWith(['CLOSED'], false));
    await b.put(key, 2);
    assert.equal(await b.hit(key), 2);
    assert.equal(a.told.length, told);
  },

  async 'the description names the server'(stage) {
    const { engine } = await stage.client();
    assert.match(engine.description, /\w+ .*\w/);
  },
};
