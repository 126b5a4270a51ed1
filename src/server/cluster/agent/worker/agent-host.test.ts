import assert from 'node:assert/strict';
import { type TestContext, test } from 'vitest';
import type { Topology } from '../../../../topology/index.js';
import { recordingLog } from '../../../data-directory/states.testkit.js';
import { addressOf, closeAtEnd, eventually, firstOf, hostOptions } from '../../clusters.testkit.js';
import { hostClocks } from '../../host-clocks.js';
import { LeaseReader } from '../main/lease-reader.js';
import { newSharedMemory, SharedState } from '../shared-state.js';
import type { AgentHostOptions } from '../thread-messages.js';
import { AgentHost, TICK_MS } from './agent-host.js';

/** A host with a timer, and heartbeats of a main thread that the test can stop. */
class TestHost {
  readonly host: AgentHost;
  readonly lease: LeaseReader;
  readonly log = recordingLog();
  topology: Topology | undefined;
  isSilent = false;
  readonly #timer: NodeJS.Timeout;
  #isClosed = false;

  static async start(t: TestContext, place: AgentHostOptions): Promise<TestHost> {
    const memory = newSharedMemory();
    const shared = new SharedState(memory);
    const lease = new LeaseReader(shared, hostClocks);
    let one: TestHost | undefined;
    const host = await AgentHost.start(place, new SharedState(memory), recordingLog(), {
      topology: (topology) => {
        if (one !== undefined) one.topology = topology;
      },
      deadNodes: () => {},
      outcome: () => {},
    });
    one = new TestHost(host, lease, shared);
    const begun = one;
    closeAtEnd(t, () => begun.close());
    return begun;
  }

  private constructor(host: AgentHost, lease: LeaseReader, shared: SharedState) {
    this.host = host;
    this.lease = lease;
    this.#timer = setInterval(() => {
      if (!this.isSilent) shared.heartbeat();
      host.tick();
    }, TICK_MS);
  }

  get mayWrite(): boolean {
    const { node } = this.host.self;
    const shard = this.topology?.shards.find(({ primary }) => primary?.node === node);
    return shard !== undefined && this.lease.mayWrite(shard.id, shard.epoch);
  }

  get notes(): string {
    return this.host
      .status()
      .timeline.map(({ text }) => text)
      .join('\n');
  }

  async close(): Promise<void> {
    if (this.#isClosed) return;
    this.#isClosed = true;
    clearInterval(this.#timer);
    await this.host.close({ leaves: true });
  }
}

async function cluster(t: TestContext, shards: number, replicas: number): Promise<TestHost[]> {
  const first = await TestHost.start(t, hostOptions(t));
  const seeds = [addressOf(first.host.self)];
  const all = [
    first,
    await TestHost.start(t, hostOptions(t, { seeds })),
    await TestHost.start(t, hostOptions(t, { seeds })),
  ];
  const begun = firstOf(
    all.map(({ host }) => host.self),
    shards,
    replicas,
  );
  assert.equal(first.host.loop.begin(begun), undefined);
  assert.match(first.host.loop.begin(begun)?.refused ?? '', /belongs to the cluster c-test already/);
  return all;
}

test('three nodes create a cluster, elect a leader and hold leases; after one has left, its replica becomes primary', async (t) => {
  const all = await cluster(t, 1, 2);
  await eventually(() => all.filter(({ mayWrite }) => mayWrite).length === 1);
  assert.equal(all.filter(({ host }) => host.status().role === 'leader').length, 1);
  const primary = all.find(({ mayWrite }) => mayWrite) as TestHost;
  const open = () => primary.host.bus.links.filter(({ isOpen }) => isOpen);
  await eventually(() => open().length === 2);
  assert.deepEqual(
    open()
      .map(({ target }) => target)
      .sort(),
    all
      .filter((one) => one !== primary)
      .map(({ host }) => host.self.node)
      .sort(),
  );
  const others = all.filter((one) => one !== primary);
  await primary.close();
  assert.equal(primary.mayWrite, false);
  await eventually(() => others.some(({ mayWrite }) => mayWrite));
  const { node } = primary.host.self;
  for (const { host } of others) {
    const { members, committedVersion } = host.status();
    assert.equal(members.find((one) => one.node === node)?.state, 'left');
    assert.ok(committedVersion > 1);
  }
});

test('the worker notices when the main thread hangs, and when it responds again', async (t) => {
  const one = await TestHost.start(t, hostOptions(t));
  one.isSilent = true;
  await eventually(() => one.host.status().isMainHung);
  one.isSilent = false;
  await eventually(() => !one.host.status().isMainHung);
  assert.match(
    one.notes,
    /will not request a write lease until the thread recovers\.\nThe main thread is responding again/,
  );
});

test('a restarted node has a later incarnation, and is not the primary of any shard', async (t) => {
  const place = hostOptions(t);
  const first = await TestHost.start(t, hostOptions(t));
  const seeds = [addressOf(first.host.self)];
  const second = await TestHost.start(t, hostOptions(t, { seeds }));
  const third = await TestHost.start(t, { ...place, seeds });
  const begun = firstOf(
    [first, second, third].map(({ host }) => host.self),
    1,
    2,
  );
  assert.equal(first.host.loop.begin(begun), undefined);
  await eventually(() => third.topology !== undefined);
  const { node, busPort } = third.host.self;
  await third.close();
  const again = await TestHost.start(t, { ...place, seeds, bus: { ...place.bus, port: busPort } });
  assert.equal(again.host.self.node, node);
  assert.match(again.host.self.incarnation, /^2-/);
  await eventually(() => {
    const known = first.topology?.nodes.find((one) => one.node === node);
    return known?.incarnation === again.host.self.incarnation;
  });
  await eventually(() => first.mayWrite || second.mayWrite);
  assert.equal(again.mayWrite, false);
});
