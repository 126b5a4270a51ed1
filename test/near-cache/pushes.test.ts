/** A node and its client count the same number of invalidations, whatever is read and written. */

import assert from 'node:assert/strict';
import { test } from 'vitest';
import { jsonSerializer } from '#layers/client';
import { ALL_VALUES } from '#src/engines/changes/interest.testkit.js';
import { Connection } from '#src/engines/connection/connection.js';
import { utf8Text } from '#src/engines/connection/string-decoders.js';
import { returnAnswer, silentListener } from '#src/engines/drivers/engine.js';
import { NuthatchDriver } from '#src/engines/drivers/nuthatch/nuthatch-driver.js';
import type { Timer, TimeSource } from '#src/engines/time/time-source.js';
import { eventually } from '../harness/eventually.js';
import { startNuthatch } from '../harness/servers.js';

const ROUNDS = 40;
const KEYS = 20;
const BEAT_MS = 250;
const DEADLINE_MS = 10_000;

/** Time that the test advances, so that no heartbeat is late on a slow machine. */
class TestTime implements TimeSource {
  #nowMs = 0;
  readonly #timers = new Map<() => void, number>();

  now(): number {
    return this.#nowMs;
  }

  later(run: () => void, ms: number): Timer {
    const due = (): void => run();
    this.#timers.set(due, this.#nowMs + ms);
    return { cancel: () => this.#timers.delete(due) };
  }

  pass(ms: number): void {
    this.#nowMs += ms;
    for (const [run, dueMs] of [...this.#timers]) {
      if (dueMs <= this.#nowMs && this.#timers.delete(run)) run();
    }
  }
}

test('the client notices that it has received all invalidations, under load', async () => {
  const node = await startNuthatch();
  const time = new TestTime();
  const told = { invalidated: 0, untrusted: 0, trusted: 0 };
  const host = {
    ...silentListener,
    onInvalidated: () => void told.invalidated++,
    onUntrusted: () => void told.untrusted++,
    onTrusted: () => void told.trusted++,
    stamp: () => 0,
  };
  const options = { serializer: jsonSerializer, leaseMs: 5_000, near: ALL_VALUES };
  const engine = new NuthatchDriver({ port: node.port, time }, options, host);
  const other = new Connection({ port: node.port, deadlineMs: DEADLINE_MS });
  try {
    await Promise.all([engine.ready(), other.ready()]);
    let drawn = 0;
    const key = (): string => `k${(drawn++ * 7 + (drawn >> 4)) % KEYS}`;
    const payload = { data: '1', ttlMs: 60_000, freshMs: 60_000, loadMs: 0, isAbsent: false };
    for (let round = 1; round <= ROUNDS; round++) {
      const work: Promise<unknown>[] = [];
      for (let i = 0; i < 100; i++) {
        work.push(engine.read(key(), 'look', DEADLINE_MS, returnAnswer));
        if (i % 5 === 0) work.push(engine.put(key(), payload, DEADLINE_MS));
        if (i % 7 === 0) work.push(other.call(['MSET', key(), '2', key(), '3']));
        if (i % 30 === 0) work.push(other.call(['UNLINK', key(), key()]));
        // A heartbeat in the middle of the load.
        if (i === 50) time.pass(BEAT_MS);
      }
      if (round % 10 === 0) work.push(other.call(['FLUSHDB']));
      const before = told.trusted;
      await Promise.all(work);
      await eventually(() => told.trusted > before, 'the node has returned the number of its invalidations');
    }
    assert.ok(told.invalidated > ROUNDS);
    assert.equal(told.untrusted, 0);
    const info = JSON.stringify(await other.call(['INFO', 'commandstats'], { decode: utf8Text }));
    const [, asked] = /cmdstat_lease\.pushes:calls=(\d+),/.exec(info) ?? [];
    assert.ok(Number(asked) >= told.trusted, 'the counts were compared each time');
  } finally {
    engine.close();
    other.close();
    await node.stop();
  }
});
