// @runs alone
/**
 * The scenes `cache-down` and `grow` send calls at a fixed rate, which a busy machine cannot keep up with. In the scene
 * `stampede`, a caller that misses its deadline on a busy machine rightly turns to the database. The scene `hot-key`
 * starts so many processes at once that they cannot connect in time on a busy machine. The benchmark `hotkey` gives its
 * processes priority over all others.
 */
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { test } from 'vitest';
import { limitMs, play, show } from '../harness/play-scene.js';
import { missingRedis } from '../harness/servers.js';
import { skipFor } from '../harness/skip.js';

const benches = fileURLToPath(new URL('../../bench/main.js', import.meta.url));
const noRedis = missingRedis();

test('stampede: one query for each key, whatever the number of callers', async () => {
  const [ours, usual] = await show('stampede', 'nuthatch', 'get-then-set');
  assert.equal(ours['database queries'], ours['keys that were cold']);
  assert.equal(ours['answers'], usual['answers']);
  assert.equal(ours['errors'], 0);
  assert.ok((usual['database queries'] as number) > (ours['database queries'] as number));
});

test('cache-down: the database gets no more queries at once than its limit, and nearly all callers get an answer', async () => {
  const [ours, usual] = await show('cache-down', 'nuthatch', 'get-then-set');
  const connections = 20;
  assert.ok((ours['queries at once, at most'] as number) <= connections);
  assert.ok((usual['queries at once, at most'] as number) > connections);
  assert.equal(ours['waiting at the end'], 0);
  // Half is what the database bears; the others have what somebody else has loaded at that moment.
  assert.ok((ours['answers'] as number) > (ours['callers'] as number) / 2);
  assert.ok((ours['slowest answer, ms'] as number) < (usual['slowest answer, ms'] as number));
});

test('grow: a shard is added and removed without a failed call, a stale read or a lost key', async (t) => {
  const directory = mkdtempSync(join(tmpdir(), 'nuthatch-grow-'));
  t.onTestFinished(() => rmSync(directory, { recursive: true }));
  const plot = join(directory, 'grow.svg');
  const small = ['--keys', '10000', '--rate', '300', '--calm', '1', '--warm-up', '1'];
  const columns = await play('grow', ...small, '--plot', plot);
  for (const command of ['add-shard', 'remove-shard']) {
    const facts = columns[command];
    for (const name of [
      'failed calls',
      'stale reads',
      'keys lost',
      'wrong counters',
      'keys that moved between old shards',
    ])
      assert.equal(facts[name], 0, `${command}: ${name}`);
    for (const name of ['keys that moved', 'near cache hits'])
      assert.ok(facts[name] > 0, `${command}: ${name}`);
    assert.ok(facts['slots that moved'] <= 1.05 * facts['slots in an equal share']);
  }
  assert.doesNotMatch(readFileSync(plot, 'utf8'), /NaN|Infinity|undefined/);
});

test(
  'bench hotkey: near caches relieve the node of a hot key, which a Redis Cluster does not',
  skipFor(noRedis),
  async () => {
    const args = [benches, 'hotkey', '--quick', '--rate', '2000', '--only', 'nuthatch,ioredis'];
    const { stdout } = await promisify(execFile)(process.execPath, args, { timeout: limitMs });
    const lastCells = (title: string): string[] =>
      (stdout.split('\n').find((line) => line.startsWith(`| ${title} |`)) ?? '').split(' | ').slice(-3);
    const [found, relieved, fall = ''] = lastCells("Nuthatch, near: 'hot'");
    assert.ok(found !== 'never' && relieved !== 'never');
    assert.ok(Number(/1 in ([\d,]+)/.exec(fall)?.[1]?.replace(',', '')) > 10, fall);
    assert.deepEqual(lastCells('ioredis, Redis Cluster'), ['never', 'never', 'all of them |']);
  },
);

test(
  'hot-key: no old value is read after a delete, unless the client knows that it may be old',
  skipFor(noRedis),
  async () => {
    const [ours, usual] = await show('hot-key', 'nuthatch', 'get-then-set');
    assert.ok((ours['reads'] as number) > 0 && (ours['acknowledged deletes'] as number) > 0);
    assert.equal(ours['old reads'], ours['of these known to the client']);
    assert.ok((usual['old reads'] as number) > 0);
  },
);
