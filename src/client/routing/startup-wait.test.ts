import assert from 'node:assert/strict';
import { test } from 'node:test';
import { ManualTime } from '../connection/fake-server.testkit.js';
import { StartupWait } from './startup-wait.js';

async function turns(): Promise<void> {
  await new Promise((resolve) => setImmediate(resolve));
}

test('the first calls wait until the start is over, or for their deadline, but at least 200 ms from the start', async () => {
  for (const [deadlineMs, waitMs] of [
    [10, 200],
    [200, 200],
    [10_000, 10_000],
  ] as const) {
    const time = new ManualTime();
    const opening = new StartupWait(time);
    const called: string[] = [];
    time.advance(50);
    const first = opening.wait(deadlineMs, async () => called.push('first'));
    const patient = opening.wait(60_000, async () => called.push('patient'));
    time.advance(waitMs - 51);
    await turns();
    assert.deepEqual([called, opening.isOn], [[], true]);
    time.advance(1);
    await Promise.all([first, patient]);
    assert.deepEqual(
      [called, opening.isOn],
      [['first', 'patient'], false],
      'nobody waits longer than the first',
    );
  }
});

test('a call that comes too late to wait is sent after the calls that waited', async () => {
  const time = new ManualTime();
  const opening = new StartupWait(time);
  const called: string[] = [];
  const patient = opening.wait(1_000, async () => called.push('patient'));
  time.advance(500);
  await Promise.all([patient, opening.wait(100, async () => called.push('late'))]);
  assert.deepEqual(called, ['patient', 'late']);
});

test('a call is sent at once when the start is over, or when it comes too late to wait', async () => {
  const time = new ManualTime();
  const [over, late] = [new StartupWait(time), new StartupWait(time)];
  const waiting = over.wait(100, async () => 1);
  over.over();
  time.advance(200);
  assert.deepEqual(
    await Promise.all([waiting, over.wait(100, async () => 2), late.wait(100, async () => 3)]),
    [1, 2, 3],
  );
});

test('calls wait longer once a server has accepted a connection, also those that wait already', async () => {
  const time = new ManualTime();
  const opening = new StartupWait(time);
  const called: string[] = [];
  const early = opening.wait(10, async () => called.push('early'));
  time.advance(199);
  opening.reached();
  const late = opening.wait(10, async () => called.push('late'));
  time.advance(800);
  await turns();
  assert.deepEqual([called, opening.isOn], [[], true]);
  time.advance(1);
  await Promise.all([early, late]);
  assert.deepEqual([called, opening.isOn], [['early', 'late'], false]);
});
