/** Each scene ends by itself, and its facts are what the client promises; the usual way shows that they can be otherwise. */
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { existsSync, mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { networkProblem } from '../chaos/network.js';
import { missingRedis } from '../harness/servers.js';

type Facts = Readonly<Record<string, number>>;

const program = fileURLToPath(new URL('../../demo/scenes/main.js', import.meta.url));
const benches = fileURLToPath(new URL('../../bench/main.js', import.meta.url));
const shopPackages = fileURLToPath(new URL('../../../demo/shop/node_modules', import.meta.url));
/** Far above what a scene takes. */
const limitMs = 240_000;

/** Rejects with what the scene said when it fails. */
async function show(scene: string, ...ways: readonly string[]): Promise<Facts[]> {
  const facts = await play(scene, '--ways', ways.join(','));
  return ways.map((way) => facts[way] as Facts);
}

/** Returns the facts of each column of the scene's table. */
async function play(...args: readonly string[]): Promise<Record<string, Facts>> {
  const { stdout } = await promisify(execFile)(process.execPath, [program, ...args, '--json'], {
    timeout: limitMs,
  });
  return JSON.parse(stdout.trimEnd().split('\n').at(-1) as string);
}

test('stampede: one query for each key, whatever the number of callers', async () => {
  const [ours, usual] = await show('stampede', 'nuthatch', 'get-then-set');
  assert.equal(ours['database queries'], ours['keys that were cold']);
  assert.equal(ours['answers'], usual['answers']);
  assert.equal(ours['errors'], 0);
  assert.ok((usual['database queries'] as number) > (ours['database queries'] as number));
});

test('stale-fill: no read after the delete has the old value', async () => {
  const [ours, usual] = await show('stale-fill', 'nuthatch', 'get-then-set');
  assert.ok((ours['reads after the delete'] as number) > 0);
  assert.equal(ours['of these the old value'], 0);
  assert.equal(ours['errors'], 0);
  assert.ok((usual['of these the old value'] as number) > 0);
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

// What is true of a failover whatever the machine is busy with; the times of both are compared, not measured.
const noRedis = missingRedis();

test('failover: the replica takes over sooner than that of Redis, and no deleted key is back', {
  skip: noRedis,
}, async () => {
  const [ours, theirs] = await show('failover', 'nuthatch', 'redis-cluster');
  for (const gap of ['no writes for, ms', 'no reads for, ms'])
    assert.ok((ours[gap] as number) > 0 && (ours[gap] as number) < (theirs[gap] as number));
  assert.equal(ours['acknowledged deletes undone'], 0);
});

test('partition: both sides never accept writes at the same time, and no deleted key is back', {
  skip: networkProblem(),
}, async () => {
  const [ours] = await show('partition', 'nuthatch');
  assert.ok((ours['cut-off side took writes for, ms'] as number) > 0);
  assert.equal(ours['both sides took writes for, ms'], 0);
  assert.equal(ours['acknowledged deletes undone'], 0);
});

test('redis-cluster: no old price is seen while a slot moves and a primary is dead', {
  skip: noRedis || (!existsSync(shopPackages) && 'demo/shop is not installed: npm run demo:install'),
}, async () => {
  const [ours, usual] = await show('redis-cluster', 'nuthatch', 'get-then-set');
  assert.ok((ours['requests'] as number) > 0 && (ours['prices changed'] as number) > 0);
  assert.equal(ours['old prices seen'], 0);
  assert.ok((usual['old prices seen'] as number) > 0);
});

test('hot-key: no old value is read after a delete, unless the client knows that it may be old', {
  skip: noRedis,
}, async () => {
  const [ours, usual] = await show('hot-key', 'nuthatch', 'get-then-set');
  assert.ok((ours['reads'] as number) > 0 && (ours['acknowledged deletes'] as number) > 0);
  assert.equal(ours['old reads'], ours['of these known to the client']);
  assert.ok((usual['old reads'] as number) > 0);
});

test('grow: a shard is added and removed without a failed call, a stale read or a lost key', async (t) => {
  const directory = mkdtempSync(join(tmpdir(), 'nuthatch-grow-'));
  t.after(() => rmSync(directory, { recursive: true }));
  const plot = join(directory, 'grow.svg');
  const small = ['--keys', '10000', '--rate', '300', '--calm', '1', '--warm-up', '1'];
  const columns = await play('grow', ...small, '--plot', plot);
  for (const command of ['add-shard', 'remove-shard']) {
    const facts = columns[command];
    for (const name of [
      'failed calls',
      'stale reads',
      'untagged keys lost',
      'wrong counters',
      'keys that moved between old shards',
    ])
      assert.equal(facts[name], 0, `${command}: ${name}`);
    for (const name of ['keys that moved', 'near cache hits', 'extra loader calls for tagged values'])
      assert.ok(facts[name] > 0, `${command}: ${name}`);
    assert.ok(facts['slots that moved'] <= 1.05 * facts['slots in an equal share']);
  }
  assert.doesNotMatch(readFileSync(plot, 'utf8'), /NaN|Infinity|undefined/);
});

test('bench hotkey: near caches relieve the node of a hot key, which a Redis Cluster does not', {
  skip: noRedis,
}, async () => {
  const args = [benches, 'hotkey', '--quick', '--rate', '2000', '--only', 'nuthatch,ioredis'];
  const { stdout } = await promisify(execFile)(process.execPath, args, { timeout: limitMs });
  const lastCells = (title: string): string[] =>
    (stdout.split('\n').find((line) => line.startsWith(`| ${title} |`)) ?? '').split(' | ').slice(-3);
  const [found, relieved, fall = ''] = lastCells("Nuthatch, near: 'hot'");
  assert.ok(found !== 'never' && relieved !== 'never');
  assert.ok(Number(/1 in ([\d,]+)/.exec(fall)?.[1]?.replace(',', '')) > 10, fall);
  assert.deepEqual(lastCells('ioredis, Redis Cluster'), ['never', 'never', 'all of them |']);
});
