import assert from 'node:assert/strict';
import { cpSync } from 'node:fs';
import { createServer } from 'node:net';
import { type TestContext, test, vi } from 'vitest';
import { recordingLog } from '../../../data-directory/states.testkit.js';
import { addressOf, closeAtEnd, eventually, firstOf, hostOptions } from '../../clusters.testkit.js';
import { JoinError } from '../../join-error.js';
import type { AgentHostOptions } from '../thread-messages.js';
import { AgentClient } from './agent-client.js';

/** Interval of the main thread's heartbeats, in ms. */
const ALIVE_MS = 50;

async function started(t: TestContext, place: AgentHostOptions): Promise<AgentClient> {
  const thread = await AgentClient.start(place, recordingLog());
  const timer = setInterval(() => thread.alive(), ALIVE_MS);
  closeAtEnd(t, async () => {
    clearInterval(timer);
    await thread.close();
  });
  return thread;
}

function mayWrite({ self, topology, lease }: AgentClient): boolean {
  const shard = topology?.shards.find(({ primary }) => primary?.node === self.node);
  return shard !== undefined && lease.mayWrite(shard.id, shard.epoch);
}

test('three worker threads create a cluster and hold leases, also after one has died', async (t) => {
  const a = await started(t, hostOptions(t));
  const seeds = [addressOf(a.self)];
  const [b, c] = [
    await started(t, hostOptions(t, { seeds })),
    await started(t, hostOptions(t, { seeds, holdsData: false })),
  ];
  const all = [a, b, c];
  const first = firstOf(
    all.map(({ self }) => self),
    1,
    1,
  );
  assert.equal(await a.begin(first), undefined);
  assert.match((await a.begin(first))?.refused ?? '', /belongs to the cluster/);
  await eventually(() => all.some(mayWrite));
  const [primary, replica] = mayWrite(a) ? [a, b] : [b, a];

  const { version } = primary.topology ?? assert.fail('the node has a topology');
  await primary.kill();
  assert.equal(mayWrite(primary), false);
  await eventually(() => mayWrite(replica));
  assert.ok((replica.topology?.version ?? 0) > version);
  await eventually(() => replica.deadNodes.has(primary.self.node));
  assert.ok(replica.failedNodes.has(primary.self.node));
  const status = await replica.status();
  assert.ok(
    status.timeline.some(({ text }) => text.startsWith('This node now holds the write lease of shard 1')),
  );
  assert.equal(status.lease?.shard, 1);
  assert.ok((status.lease?.leftMs ?? 0) > 0);

  // Only a new version. The leader may change meanwhile.
  let outcome = await replica.propose([]);
  while (outcome.kind !== 'done') outcome = await replica.propose([]);
  await replica.release();
  assert.equal(mayWrite(replica), false);
});

test('a worker that cannot start reports why, and leaves no lock behind', async (t) => {
  const taken = createServer();
  await new Promise<void>((resolve) => taken.listen(0, '127.0.0.1', resolve));
  t.onTestFinished(() => {
    taken.close();
  });
  const { port } = taken.address() as { port: number };
  const place = hostOptions(t);
  await assert.rejects(AgentClient.start({ ...place, bus: { ...place.bus, port } }, recordingLog()), {
    code: 'EADDRINUSE',
    message: `The bus cannot listen on port ${port} of 127.0.0.1 because another program or node is using it. Choose a different port or bus port.`,
  });
  await assert.rejects(
    AgentClient.start(
      { ...place, security: { secret: '' }, bus: { host: '0.0.0.0', port: 0 } },
      recordingLog(),
    ),
    /cannot listen on 0\.0\.0\.0 without a cluster secret/,
  );
  await assert.rejects(
    AgentClient.start({ ...place, security: { secret: 'short' } }, recordingLog()),
    /must have at least 16 characters, but has 5/,
  );
  // The folder was released each time.
  const first = await started(t, place);
  await assert.rejects(AgentClient.start(place, recordingLog()), { code: 'META_LOCKED' });
  const { node } = first.self;
  await first.close();
  const second = await started(t, place);
  assert.equal(second.self.node, node);
  assert.match(second.self.incarnation, /^4-/);
});

test('the death of a worker is reported with its error, and pending calls are rejected', async (t) => {
  const thread = await started(t, hostOptions(t));
  const death = new Promise<Error>((resolve) => {
    thread.onDeath = resolve;
  });
  const question = thread.begin(undefined as never);
  await assert.rejects(question, /the cluster thread has ended/);
  assert.match((await death).message, /the cluster thread has ended: Cannot .*undefined/);
  await assert.rejects(thread.status(), /the cluster thread has ended/);
  assert.equal((await thread.propose([])).kind, 'unknown');
  await thread.close();
});

test('a worker that makes no progress is reported as dead', async (t) => {
  const thread = await started(t, hostOptions(t));
  const deaths: string[] = [];
  thread.onDeath = ({ message }) => void deaths.push(message);
  // With this clock, half a minute passes between two ticks of the worker.
  let monotonicMs = 0;
  vi.spyOn(thread.lease, 'readClocks').mockImplementation(() => ({
    monotonicMs: (monotonicMs += 500),
    holderMs: 0,
  }));
  for (let i = 0; i < 10_000 && deaths.length === 0; i++) thread.alive();
  await assert.rejects(thread.status(), /the cluster thread has ended/);
  await thread.close();
  assert.deepEqual(deaths, ['the cluster thread has ended: it has not responded for 30 s']);
});

test('if two threads use copies of one folder, both end with an error that says what to do', async (t) => {
  const place = hostOptions(t);
  await (await AgentClient.start(place, recordingLog())).close();
  const copy = hostOptions(t);
  cpSync(place.folder, copy.folder, { recursive: true });
  // A third node hears of both, and tells each about the other.
  const seeds = [addressOf((await started(t, hostOptions(t))).self)];
  const [first, second] = [await started(t, { ...place, seeds }), await started(t, { ...copy, seeds })];
  assert.equal(first.self.node, second.self.node);
  const deaths = [first, second].map((thread) => new Promise((resolve) => (thread.onDeath = resolve)));
  for (const error of await Promise.all(deaths)) {
    assert.ok(error instanceof JoinError);
    assert.match(
      error.message,
      /from a copy of this data directory.*Give one of the two an empty data directory/,
    );
  }
});
