import assert from 'node:assert/strict';
import { type ChildProcessWithoutNullStreams, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { fileURLToPath } from 'node:url';
import { type TestContext, test } from 'vitest';
import { skipFor } from '#test/harness/skip.js';
import { missingProcessStarts } from '#test/harness/windows.js';
import { hostFiles } from './atomic-files.js';
import { DataDirectory } from './data-directory.js';
import { DirectoryLock } from './directory-lock.js';
import { processStart } from './process-start.js';
import { stateOf } from './states.testkit.js';

function temporaryFolder(t: TestContext): string {
  const folder = mkdtempSync(join(tmpdir(), 'nuthatch-lock-'));
  t.onTestFinished(() => rmSync(folder, { recursive: true, force: true }));
  return folder;
}

const writer = fileURLToPath(new URL('./writer-child.testkit.js', import.meta.url));

interface Child {
  readonly process: ChildProcessWithoutNullStreams;
  /** The next lines of its output. */
  readonly lines: AsyncIterator<string>;
  readonly closed: Promise<unknown>;
}

function startWriter(t: TestContext, folder: string): Child {
  const child = spawn(process.execPath, [writer, folder]);
  t.onTestFinished(() => {
    child.kill('SIGKILL');
  });
  const lines = createInterface({ input: child.stdout })[Symbol.asyncIterator]();
  return { process: child, lines, closed: once(child, 'close') };
}

async function killed({ process: child, lines, closed }: Child): Promise<string | undefined> {
  child.kill('SIGKILL');
  let last: string | undefined;
  for (let line = await lines.next(); !line.done; line = await lines.next()) last = line.value;
  await closed;
  return last;
}

test('a folder in use is refused, and the error names the process that uses it; the lock of a killed process is taken over', async (t) => {
  const folder = temporaryFolder(t);
  const child = startWriter(t, folder);
  assert.match((await child.lines.next()).value ?? '', /^life 1-/);
  await assert.rejects(DataDirectory.open(folder), {
    code: 'META_LOCKED',
    message: new RegExp(`is in use by process ${child.process.pid}\\. .* stop that process first`),
  });
  await killed(child);
  const meta = await DataDirectory.open(folder);
  assert.match(meta.incarnation, /^2-/);
  assert.equal(readdirSync(folder).filter((name) => name.startsWith('lock.')).length, 1);
  await meta.close();
});

test('a process can use a folder only once', async (t) => {
  const folder = temporaryFolder(t);
  const meta = await DataDirectory.open(folder);
  await assert.rejects(DataDirectory.open(folder), {
    code: 'META_LOCKED',
    message: /in use by this process/,
  });
  await meta.close();
  await (await DataDirectory.open(folder)).close();
});

test('a lock of an earlier process with the same id is stale', skipFor(missingProcessStarts), async (t) => {
  const folder = temporaryFolder(t);
  const other = `lock.${process.ppid}.000000000000-1`;
  mkdirSync(folder, { recursive: true });
  writeFileSync(join(folder, other), '');
  const lock = await DirectoryLock.take(hostFiles, folder);
  assert.ok(!readdirSync(folder).includes(other));
  await lock.release();

  // The same process, with its real start time, has it.
  writeFileSync(join(folder, `lock.${process.ppid}.${processStart(process.ppid)}`), '');
  await assert.rejects(DirectoryLock.take(hostFiles, folder), { code: 'META_LOCKED' });
});

test('if many processes start together, at most one gets the folder', async (t) => {
  const folder = temporaryFolder(t);
  const children = Array.from({ length: 4 }, () => startWriter(t, folder));
  const first = await Promise.all(children.map(({ lines }) => lines.next()));
  assert.ok(first.filter(({ value }) => value?.startsWith('life')).length <= 1);
  for (const child of children) await killed(child);
});

test('after a kill during writes, a node finds the last confirmed state', async (t) => {
  const folder = temporaryFolder(t);
  let term = 0;
  for (let round = 1; round <= 5; round++) {
    const child = startWriter(t, folder);
    // A start, then some writes. Another write is in progress when the signal arrives.
    for (let line = 0; line <= 3 * round; line++) await child.lines.next();
    const kept = Number(/^kept (\d+)$/.exec((await killed(child)) ?? '')?.[1] ?? term + 3 * round);
    const meta = await DataDirectory.open(folder);
    term = meta.saved.term;
    assert.ok(term === kept || term === kept + 1, `found state ${term}, although ${kept} was confirmed`);
    assert.deepEqual(meta.saved, stateOf(term));
    assert.equal(meta.incarnation.split('-')[0], String(2 * round));
    await meta.close();
  }
});
