// @runs alone
/** A real supervisor with three real nodes, which have a cluster secret and the shortest write lease. */
import assert from 'node:assert/strict';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'vitest';
import type { ClusterStatus } from '#layers/server';
import { ask } from '../chaos/products.js';
import { eventually } from '../harness/eventually.js';
import { freeClusterPorts } from '../harness/ports.js';
import { Command, nuthatch } from '../harness/run-nuthatch.js';

const NOTICE =
  /The write lease of shard 1 at epoch \d+ has ended, because the supervisor of \S+ has seen it exit/;

const call = (port: number, ...words: string[]) => ask({ host: '127.0.0.1', port }, '', words);

async function threeFreePorts(): Promise<number[]> {
  const first = await freeClusterPorts(3);
  return [first, first + 1, first + 2];
}

async function statusOf(port: number): Promise<ClusterStatus | undefined> {
  const reply = await call(port, 'CLUSTER', 'STATUS');
  return typeof reply === 'string' ? (JSON.parse(reply) as ClusterStatus) : undefined;
}

/** Returns the port of the primary, once it holds its write lease and has this many replicas in sync. */
async function primaryAmong(ports: readonly number[], inSync: number): Promise<number> {
  let at = -1;
  const fits = ({ copy }: Partial<ClusterStatus> = {}): boolean =>
    copy?.role === 'primary' &&
    copy.leaseLeftMs > 0 &&
    copy.followers.filter(({ isInSync }) => isInSync).length >= inSync;
  await eventually(
    async () => {
      at = (await Promise.all(ports.map(statusOf))).findIndex((status) => fits(status));
      return at !== -1;
    },
    'there is a primary',
    { intervalMs: 100 },
  );
  return ports[at];
}

/** Sends the signal to the primary, waits for its successor, and returns the pid and the other nodes' timelines. */
async function failOver(ports: readonly number[], signal: NodeJS.Signals) {
  const primary = await primaryAmong(ports, 2);
  const pid = Number(/process_id:(\d+)/.exec(String(await call(primary, 'INFO', 'server')))?.[1]);
  process.kill(pid, signal);
  const others = ports.filter((port) => port !== primary);
  await primaryAmong(others, 0);
  const states = await Promise.all(others.map(statusOf));
  return {
    pid,
    timeline: states.flatMap((status) => status?.timeline.map(({ text }) => text) ?? []).join('\n'),
  };
}

test('a supervisor reports a primary that was killed, but not one that is only stopped', async (t) => {
  const ports = await threeFreePorts();
  const data = mkdtempSync(join(tmpdir(), 'nuthatch-exit-notices-'));
  const supervisor = new Command(
    ['start', '--processes', '3', '--port', String(ports[0]), '--data', data, '--max-memory', '48mb'],
    { variables: { NUTHATCH_CLUSTER_SECRET: 'a secret of this test' } },
  );
  t.onTestFinished(async () => {
    supervisor.signal('SIGTERM');
    await supervisor.ended;
    rmSync(data, { recursive: true, force: true });
  });
  await supervisor.printed(/supervising 3 nodes/);
  const shape = ['--shards', '1', '--replicas', '2', '--write-lease', '500ms'];
  const { code, stderr } = await nuthatch(['cluster', 'init', ...shape, `127.0.0.1:${ports[0]}`]);
  assert.equal(code, 0, stderr);

  const stopped = await failOver(ports, 'SIGSTOP');
  process.kill(stopped.pid, 'SIGCONT');
  assert.doesNotMatch(stopped.timeline, NOTICE);
  const killed = await failOver(ports, 'SIGKILL');
  assert.match(killed.timeline, NOTICE);
  // The restarted node becomes a replica again.
  await primaryAmong(ports, 2);
  assert.doesNotMatch(supervisor.stdout, /a secret of this test|Ignoring invalid messages/);
});
