import assert from 'node:assert/strict';
import { test } from 'vitest';
import { ManualTime } from '../connection/fake-server.testkit.js';
import { StartupWait } from './startup-wait.js';

async function turns(): Promise<void> {
  await new Promise((resolve) => setImmediate(resolve));
}

test('the first calls wait for as long as their deadline, but for at least 200 ms from the start', async () => {
  for (const [deadlineMs, waitMs] of [
    [10, 200],
    [200, 200],
    [10_000, 10_000],
  ] as const) {
    const time = new ManualTime();
    const startup = new StartupWait(time);
    const called: string[] = [];
    time.advance(50);
    const first = startup.run(deadlineMs, async () => called.push('first'));
    const patient = startup.run(60_000, async () => called.push('patient'));
    time.advance(waitMs - 51);
    await turns();
    assert.deepEqual([called, startup.isWaiting], [[], true]);
    time.advance(1);
    await Promise.all([first, patient]);
    assert.deepEqual(
      [called, startup.isWaiting],
      [['first', 'patient'], false],
      'all calls go ahead when the first one has waited long enough',
    );
  }
});

test('a call that comes too late to wait is sent after the calls that waited', async () => {
  const time = new ManualTime();
  const startup = new StartupWait(time);
  const called: string[] = [];
  const patient = startup.run(1_000, async () => called.push('patient'));
  time.advance(500);
  await Promise.all([patient, startup.run(100, async () => called.push('late'))]);
  assert.deepEqual(called, ['patient', 'late']);
});

test('a call is sent at once when the wait has ended, or when it comes too late to wait', async () => {
  const time = new ManualTime();
  const [over, late] = [new StartupWait(time), new StartupWait(time)];
  const waiting = over.run(100, async () => 1);
  over.end();
  time.advance(200);
  assert.deepEqual(
    await Promise.all([waiting, over.run(100, async () => 2), late.run(100, async () => 3)]),
    [1, 2, 3],
  );
});

test('calls wait longer once a server has accepted a connection, including calls that are already waiting', async () => {
  const time = new ManualTime();
  const startup = new StartupWait(time);
  const called: string[] = [];
  const early = startup.run(10, async () => called.push('early'));
  time.advance(199);
  startup.onSocketConnected();
  const late = startup.run(10, async () => called.push('late'));
  time.advance(800);
  await turns();
  assert.deepEqual([called, startup.isWaiting], [[], true]);
  time.advance(1);
  await Promise.all([early, late]);
  assert.deepEqual([called, startup.isWaiting], [['early', 'late'], false]);
});

test('a restart makes waiting calls wait anew, and holds back calls again after the wait had ended', async () => {
  const time = new ManualTime();
  const startup = new StartupWait(time);
  const called: string[] = [];
  const first = startup.run(10, async () => called.push('first'));
  time.advance(150);
  startup.restart();
  time.advance(199);
  await turns();
  assert.deepEqual(called, [] as string[]);
  time.advance(1);
  await first;
  startup.restart();
  const second = startup.run(10, async () => called.push('second'));
  await turns();
  assert.deepEqual(called, ['first']);
  startup.end();
  await second;
});
