/** Processes learn each other's classes, and never take one class for another. */
import assert from 'node:assert/strict';
import { fork } from 'node:child_process';
import { once } from 'node:events';
import { type TestContext, test } from 'vitest';
import { startNuthatch } from '../harness/servers.js';

type Read = (...keys: string[]) => Promise<string[]>;

/** Starts a process for each name of the field that it hides. */
async function startProcesses(t: TestContext, ...hiddenFields: string[]): Promise<Read[]> {
  const node = await startNuthatch();
  const script = new URL('./class-process.js', import.meta.url);
  const children = hiddenFields.map((field) =>
    fork(script, [`redis://127.0.0.1:${node.port}`, field], { execArgv: [] }),
  );
  t.onTestFinished(async () => {
    await Promise.all(children.map((child) => child.kill() && once(child, 'exit')));
    await node.stop();
  });
  return children.map((child) => async (...keys) => {
    const outcomes: string[] = [];
    for (const key of keys) {
      child.send(key);
      outcomes.push((await once(child, 'message'))[0]);
    }
    return outcomes;
  });
}

test('one load teaches a process a class, and a class of the same name and source is not taken for it', async (t) => {
  const [first, second] = await startProcesses(t, 'hash', 'hash');
  assert.deepEqual(await first('public:1', 'public:2'), ['load', 'load']);
  assert.deepEqual(await second('admin:1', 'admin:2'), ['load', 'load']);
  assert.deepEqual(await second('public:1', 'public:2'), ['load', 'hit']);
  assert.deepEqual(await first('admin:1', 'admin:2'), ['load', 'hit']);
});

test('processes that have each given a class an ID soon share all values', async (t) => {
  const processes = await startProcesses(t, 'hash', 'hash', 'hash');
  const keys = processes.map((_, i) => [0, 1, 2, 3].map((n) => `public:${i}.${n}`));
  await Promise.all(processes.map((read, i) => read(...keys[i])));
  const loadsOfRound = async (): Promise<number> => {
    const outcomes: string[] = [];
    for (const read of processes) outcomes.push(...(await read(...keys.flat())));
    assert.ok(!outcomes.includes('wrong'));
    return outcomes.filter((outcome) => outcome === 'load').length;
  };
  assert.ok(
    (await loadsOfRound()) + (await loadsOfRound()) <= 6,
    'a process loads at most once for each other ID',
  );
  assert.equal(await loadsOfRound(), 0);
});

test('a value with a field that a new version has renamed is not restored', async (t) => {
  const [old, renamed] = await startProcesses(t, 'password', 'hash');
  await old('public:1', 'public:2');
  assert.deepEqual(await renamed('public:1', 'public:2', 'public:1'), ['load', 'load', 'hit']);
  assert.deepEqual(await old('public:1'), ['load']);
});
