/** A node and its client count the same number of invalidations, whatever is read and written. */

import assert from 'node:assert/strict';
import { test } from 'vitest';
import { jsonSerializer } from '#layers/client';
import { ALL_VALUES } from '#src/engines/changes/interest.testkit.js';
import { Connection } from '#src/engines/connection/connection.js';
import { ManualTime } from '#src/engines/connection/fake-server.testkit.js';
import { utf8Text } from '#src/engines/connection/string-decoders.js';
import { returnAnswer, silentListener } from '#src/engines/drivers/engine.js';
import { NuthatchDriver } from '#src/engines/drivers/nuthatch/nuthatch-driver.js';
import { startNuthatch } from '../harness/servers.js';

const ROUNDS = 40;
const KEYS = 20;
const DEADLINE_MS = 10_000;

test('the client notices that it has received all invalidations, under load', async () => {
  const node = await startNuthatch();
  // The time stands still, so that no confirmation is late on a slow machine.
  const time = new ManualTime();
  const told = { invalidated: 0, untrusted: 0 };
  const host = {
    ...silentListener,
    onInvalidated: () => void told.invalidated++,
    onUntrusted: () => void told.untrusted++,
    stamp: () => 0,
  };
  const options = { serializer: jsonSerializer, leaseMs: 5_000, near: ALL_VALUES };
  const engine = new NuthatchDriver({ port: node.port, time }, options, host);
  const other = new Connection({ port: node.port, deadlineMs: DEADLINE_MS });
  try {
    await Promise.all([engine.ready(), other.ready()]);
    const { confirmer } = await engine.read('first', 'lease', DEADLINE_MS, returnAnswer);
    assert.ok(confirmer !== undefined);
    const confirm = async (): Promise<void> =>
      assert.equal((await confirmer.confirm(''))?.confirmer, confirmer);
    let drawn = 0;
    const key = (): string => `k${(drawn++ * 7 + (drawn >> 4)) % KEYS}`;
    const payload = { data: '1', ttlMs: 60_000, freshMs: 60_000, loadMs: 0, isAbsent: false };
    for (let round = 1; round <= ROUNDS; round++) {
      const work: Promise<unknown>[] = [];
      for (let i = 0; i < 100; i++) {
        work.push(engine.read(key(), 'look', DEADLINE_MS, returnAnswer));
        if (i % 5 === 0) work.push(engine.put(key(), { ...payload, isKept: i % 10 === 0 }, DEADLINE_MS));
        if (i % 7 === 0) work.push(other.call(['MSET', key(), '2', key(), '3']));
        if (i % 30 === 0) work.push(other.call(['UNLINK', key(), key()]));
        if (i === 50) work.push(confirm());
      }
      if (round % 10 === 0) work.push(other.call(['FLUSHDB']));
      await Promise.all(work);
      await confirm();
    }
    assert.ok(told.invalidated > ROUNDS);
    assert.equal(told.untrusted, 0);
    const info = JSON.stringify(await other.call(['INFO', 'commandstats'], { decode: utf8Text }));
    const [, asked] = /cmdstat_lease\.pushes:calls=(\d+),/.exec(info) ?? [];
    assert.ok(Number(asked) >= 2 * ROUNDS, 'the counts were compared each time');
  } finally {
    engine.close();
    other.close();
    await node.stop();
  }
});
