/** While the cache is down, a write without `await` does not end the process, and an awaited write gets the error. */
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { text } from 'node:stream/consumers';
import { fileURLToPath } from 'node:url';
import { test } from 'vitest';
import { createCache, InvalidationPending } from '#layers/client';
import { eventually } from '../harness/eventually.js';
import { freePort } from '../harness/ports.js';

test('a process that awaits none of its writes ends normally, and events report the failures', async () => {
  const program = fileURLToPath(new URL('./forgetful-process.js', import.meta.url));
  const child = spawn(process.execPath, [program, String(await freePort())], {
    stdio: ['ignore', 'pipe', 'pipe'],
  });
  const [output, problems, [status]] = await Promise.all([
    text(child.stdout),
    text(child.stderr),
    once(child, 'close'),
  ]);
  assert.deepEqual([status, problems], [0, '']);
  assert.equal(output, '*, clear, delete, expire, put, to delete, to expire, to set');
});

test('a process without a listener gets one warning if its caches cannot be reached', async (t) => {
  const warnings: (Error & { code?: string })[] = [];
  const note = (warning: Error): void => void warnings.push(warning);
  process.on('warning', note);
  const port = await freePort();
  const caches = [1, 2].map(() => createCache(`redis://127.0.0.1:${port}`));
  t.onTestFinished(() => {
    process.off('warning', note);
    for (const cache of caches) cache.close();
  });
  for (const cache of caches) assert.equal(await cache.getOrLoad('k', () => 'loaded'), 'loaded');
  await eventually(() => warnings.length > 0, 'the process is warned');
  assert.deepEqual(
    warnings.map(({ code }) => code),
    ['NUTHATCH_UNREACHABLE'],
  );
  assert.match(String(warnings[0]), new RegExp(`so reads go to the database\\. .*${port}`));
});

test('awaited writes reject with their error', async (t) => {
  const url = `redis://127.0.0.1:${await freePort()}`;
  const cache = createCache({ url, prefix: 'awaited:', invalidationDeadline: '300ms' });
  t.onTestFinished(() => cache.close());
  await assert.rejects(cache.set('k', 1), InvalidationPending);
  await assert.rejects(cache.delete('k'), InvalidationPending);
  await assert.rejects(cache.clear(), { code: 'NOT_CONNECTED' });
  const caught = await cache.expire('k').catch((error: unknown) => error);
  assert.ok(caught instanceof InvalidationPending);
});
