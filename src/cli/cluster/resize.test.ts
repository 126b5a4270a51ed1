import assert from 'node:assert/strict';
import { describe, it, type TestContext } from 'vitest';
import {
  carryOut,
  examine,
  planResize,
  prepareResize,
  type ResizePlan,
  type ResizeRequest,
  type ResizeSummary,
  summarize,
} from '../../admin/index.js';
import {
  changeEntries,
  FakeCluster,
  nodesNamed,
  topologyOf,
  type ViewChanges,
  viewOf,
  wellStatus,
} from '../../admin/view/fake-cluster.testkit.js';
import type { CopyStatus, StatusWithEvents } from '../../server/index.js';
import {
  applyChange,
  isRefusal,
  nextMove,
  type Topology,
  type TopologyChange,
} from '../../topology/index.js';
import { Screen } from '../terminal/screen.js';
import { painter } from '../terminal/text-style.js';
import { refusalText } from '../text/refusal-text.js';
import { ProgressDisplay, planText } from './resize-text.js';
import { ringText } from './ring-text.js';
import { statusText } from './status-text.js';

const MIB = 2 ** 20;
const plain = painter(false);
const nodes = nodesNamed(10);
/** Nodes 1 to 3 are the primaries, 4 to 6 the replicas, and 7 to 10 are spares. */
const three = topologyOf({ shards: 3, replicas: 1, nodes });
const adding = withNewShard(three, 6);
const removing = changed(three, {
  kind: 'drain-shards',
  version: 1,
  shards: [3],
  copiesKeys: true,
  reason: '',
});

const mode = { copiesKeys: true, allowsEviction: false };
const add = (count: number | 'all' = 1): ResizeRequest => ({ action: 'add', count, ...mode });
const remove = (...shards: number[]): ResizeRequest => ({ action: 'remove', shards, ...mode });

function changed(topology: Topology, change: TopologyChange): Topology {
  const next = applyChange(topology, change);
  if (isRefusal(next)) assert.fail(next.refused);
  return { ...next, version: topology.version + 1 };
}

function withNewShard(topology: Topology, node: number): Topology {
  const firstId = topology.shards.length + 1;
  return changed(topology, {
    kind: 'add-shards',
    firstId,
    primaries: [topology.nodes[node]],
    copiesKeys: true,
    reason: '',
  });
}

function afterStep(topology: Topology): Topology {
  const { source, target, ranges } = nextMove(topology) ?? assert.fail('no slots have to move');
  const [{ epoch, primary }, { epoch: targetEpoch }] = [
    topology.shards[source - 1],
    topology.shards[target - 1],
  ];
  const from = primary ?? assert.fail('the source has no primary');
  return changed(topology, {
    kind: 'move-slots',
    shard: source,
    epoch,
    from,
    target,
    targetEpoch,
    ranges,
    reason: '',
  });
}

interface Setting extends ViewChanges {
  /** What each node of a shard holds. */
  readonly usedMib?: number;
  /** The nodes, numbered from 1, that have 10 MiB instead of 100 MiB. */
  readonly small?: readonly number[];
  /** If this is set, the nodes use volatile-lru, and this share of their data has no TTL. */
  readonly shareWithoutTtl?: number;
}

function planned(topology: Topology, request: ResizeRequest, setting: Setting = {}) {
  const view = viewOf(topology, topology.nodes, setting);
  const reports = view.nodes.map((report, i) => {
    const used = i < 6 ? (setting.usedMib ?? 60) * MIB : 0;
    const max = (setting.small?.includes(i + 1) ? 10 : 100) * MIB;
    const info = `used_memory:${used}\r\nused_memory_dataset:${used}\r\nmaxmemory:${max}\r\ndb0:keys=${used / 1024},expires=0\r\n`;
    const { shareWithoutTtl: share } = setting;
    const kept = share && `maxmemory_policy:volatile-lru\r\nused_memory_without_ttl:${share * used}\r\n`;
    return { ...report, info: info + (kept ?? '') };
  });
  return planResize({ topology, nodes: reports }, topology, request);
}

function accepted(...given: Parameters<typeof planned>): ResizePlan {
  const plan = planned(...given);
  return isRefusal(plan) ? assert.fail(refusalText(plan)) : plan;
}

function refused(...given: Parameters<typeof planned>): string {
  const plan = planned(...given);
  return isRefusal(plan) ? refusalText(plan) : assert.fail('the plan is accepted');
}

describe('the plan of a resize', () => {
  it('says which slots move where, how much data they hold, and what becomes of it', () => {
    const plan = accepted(three, add());
    assert.deepEqual(
      plan.moves.map(({ source, target }) => [source, target]),
      [1, 2, 3].map((source) => [source, 4]),
    );
    const text = planText(plan, 200, plain);
    assert.match(text, /^Adding shard 4, with the primary 10\.0\.0\.\d+:6379\.\n/);
    assert.match(text, /shard 1 -> shard 4 {2}1,\d+ slots, about \S+ keys \(1\d\.\d MB\)\n +\d+-\d+/);
    assert.match(text, /4,096 slots \(25\.0%\) will move\. They hold about 46\.1k keys \(45\.0 MB\)\./);
    assert.match(text, /These keys are copied\./);
    const cold = accepted(three, { ...add(), copiesKeys: false });
    assert.match(planText(cold, 200, plain), /dropped, not copied, because of --no-copy/);
  });

  it('adds as many shards as the free nodes that answer allow', () => {
    const ids = (setting: Setting) => accepted(three, add('all'), setting).shards.map(({ id }) => id);
    assert.deepEqual([ids({}), ids({ away: [7] })], [[4, 5], [4]]);
    assert.match(refused(three, add(3)), /need 6 free nodes, but the cluster has 4: .* or use --count 2\.$/);
    assert.match(refused(three, add('all'), { away: [7, 8, 9] }), /has 1: start 1 more node with --join\.$/);
  });

  it('only follows a move that is in progress, although there are free nodes', () => {
    const again = accepted(afterStep(adding), add());
    assert.deepEqual(
      [again.isInProgress, again.shards.map(({ id }) => id), again.moves.length],
      [true, [4], 2],
    );
    assert.ok(accepted(removing, remove(3, 9), { usedMib: 100 }).isInProgress, 'shard 9 is gone already');
    assert.ok(!accepted(removing, { ...remove(3), copiesKeys: false }).isInProgress);
  });

  it('cancels a new shard, and refuses any other resize meanwhile', () => {
    assert.match(
      planText(accepted(adding, remove(4)), 80, plain),
      /^Removing shard 4\. No slots have to move\./,
    );
    assert.ok(accepted(afterStep(adding), remove(4)).moves.every(({ source }) => source === 4));
    assert.match(refused(adding, remove(1)), /^Shard 4 is still being added.*remove-shard 4`\.$/);
    assert.match(refused(removing, add()), /^Shard 3 is still being removed/);
  });

  it('refuses if the keys do not fit, unless they may be evicted or are not copied', () => {
    const full = { usedMib: 100 };
    assert.deepEqual(accepted(three, remove(3)).shortages, []);
    assert.match(
      refused(three, remove(3), full),
      /would need about 150 MB, .* limit of 100 MB.*--allow-eviction/,
    );
    assert.match(refused(three, remove(3), { small: [4] }), /but 10\.0\.0\.4:6379 has a limit of 10\.0 MB/);
    const evicting = accepted(three, { ...remove(3), allowsEviction: true }, full);
    assert.match(planText(evicting, 400, plain), /Shards 1 and 2 lack the memory/);
    assert.deepEqual(accepted(three, { ...remove(3), copiesKeys: false }, full).shortages, []);
  });

  it('refuses even with --allow-eviction if the keys that volatile-lru keeps do not fit', () => {
    const request = { ...remove(3), allowsEviction: true };
    assert.equal(accepted(three, request, { usedMib: 100, shareWithoutTtl: 0.5 }).shortages.length, 2);
    assert.match(
      refused(three, request, { usedMib: 100, shareWithoutTtl: 0.75 }),
      /for the keys without a TTL, .* about 121 MB, .* delete some of those keys/,
    );
  });

  it("warns about packages' tag sets only if keys are dropped", () => {
    const plans = [
      accepted(three, { ...remove(3), copiesKeys: false }),
      accepted(three, { ...remove(3), allowsEviction: true }, { usedMib: 100 }),
      accepted(three, add()),
    ];
    const warns = (plan: ResizePlan) =>
      planText(plan, 400, plain).includes("Clear such a package's whole cache");
    assert.deepEqual(plans.map(warns), [true, false, false]);
  });

  it('lets a full cache grow, but not onto nodes that are too small', () => {
    assert.deepEqual(accepted(three, add(), { usedMib: 100 }).shortages, []);
    assert.match(refused(three, add(), { small: [7, 8, 9] }), /^The new shards lack the memory/);
  });

  it('refuses unknown shards, the last shard and a cluster that needs repair', () => {
    assert.equal(refused(three, remove(1, 7)), 'There is no shard 7. The cluster has shards 1, 2 and 3.');
    assert.match(refused(three, remove(1, 2, 3)), /needs at least one shard/);
    assert.match(refused(removing, remove(1, 2)), /needs at least one shard/);
    assert.match(refused(three, add(), { away: [1] }), /no leader/);
    assert.match(refused(three, add(), { away: [2] }), /^Shard 2 has no primary that answers/);
  });
});

describe('a move in progress', () => {
  const seen = (topology: Topology, changes?: ViewChanges) => {
    const view = viewOf(topology, nodes, changes);
    const summary = summarize(view);
    return { summary, findings: examine(view, summary).map(({ level, what }) => `${level} ${what}`) };
  };

  it('is shown by status, ring and doctor, and a shard without slots or replicas is no fault', () => {
    const move = { source: 1, target: 4, slots: 9, phase: 'copying', progress: 0.4, copiedBytes: 1 } as const;
    const { summary, findings } = seen(adding, { says: { 1: { move } } });
    const sentence =
      'Shard 4 is being added, with 4,096 slots left to move. Shard 1 has copied 40% of its part to shard 4';
    assert.deepEqual(findings, [`risky ${sentence}`]);
    const status = statusText(summary, 200, plain);
    assert.ok(status.startsWith(`ok  4 shards with 1 replica each on 10 nodes\n\n${sentence}.\n`), status);
    assert.match(status, /^shard 4 {3}no slots, epoch 2, being added$/m);
    assert.match(
      ringText({ summary, history: [], nowMs: 0 }, 200, plain),
      /^shard 4 +░+ .*\n +no slots\n\nShard 4 is/m,
    );
  });

  it('does not make the cluster down while a source is between two write leases', () => {
    const done = afterStep(afterStep(afterStep(adding)));
    const writesOf = (topology: Topology, says: Partial<StatusWithEvents>) => {
      const copy = { ...(wellStatus(nodes[2], topology).copy as CopyStatus), leaseLeftMs: 0 };
      const { state, shards } = seen(topology, { says: { 3: { copy, wallMs: 10_000, ...says } } }).summary;
      return [shards[2].writes, state === 'down'];
    };
    const move = { source: 3, target: 4, slots: 9, phase: 'proposed', progress: 1, copiedBytes: 1 } as const;
    const movedAt = (atMs: number) => ({
      timeline: changeEntries(adding, done, atMs, done.version),
    });
    assert.deepEqual(writesOf(adding, { move }), ['paused', false]);
    assert.deepEqual(writesOf(done, movedAt(9_900)), ['paused', false]);
    assert.deepEqual(writesOf(adding, { move: { ...move, phase: 'copying' } }), ['no', true]);
    assert.deepEqual(writesOf(done, movedAt(8_000)), ['no', true]);
  });

  it('names the fault that holds it up', () => {
    const fault = (away: number[], finding = 'wrong Shard 4 is being added') => {
      const { summary, findings } = seen(adding, { away });
      assert.ok(findings.some((line) => line.startsWith(finding)));
      return `${summary.state}: ${summary.resize?.waitingFor}`;
    };
    assert.equal(fault([7]), 'degraded: shard 4 has no primary that answers');
    assert.equal(fault([8, 9, 10]), 'degraded: shard 4 needs a replica, and no node is free');
    assert.equal(fault([1, 2, 3], 'wrong 3 of 5 voters'), 'down: a majority of the voters does not answer');
  });

  it('is not held up while the last spare copies another shard to free a node', () => {
    const relocating = changed(adding, {
      kind: 'add-replica',
      shard: 2,
      epoch: 1,
      replica: nodes[7],
      reason: '',
    });
    const { state, resize } = seen(relocating, { away: [9, 10] }).summary;
    assert.deepEqual([state, resize?.remedy], ['ok', undefined]);
    assert.match(resize?.waitingFor ?? '', /^a replica of shard 2 is moving/);
  });
});

describe('the progress display', () => {
  const step = { source: 1, target: 4, slots: 50, progress: 0.5, copiedBytes: 2048 };
  const copying = {
    adding: [4],
    removing: [],
    slotsLeft: 50,
    copiesKeys: true,
    step,
    waitingFor: undefined,
    remedy: undefined,
  };
  const output = (isTTY: boolean, ...shown: [ResizeSummary, number][]) => {
    const written: string[] = [];
    const screen = new Screen({ isTTY, columns: 50, write: (text) => written.push(text) });
    const display = new ProgressDisplay(screen, plain, 100);
    for (const [resize, nowMs] of shown) display.show(resize, nowMs);
    return written;
  };

  it('is a bar that fits into a terminal, and an occasional line elsewhere', () => {
    assert.deepEqual(output(true, [copying, 0]), [
      '\r\u001b[2K██████░░░  75%  shard 1 -> shard 4, 2.0 KB copied',
    ]);
    const line = ' 75%  shard 1 -> shard 4, 2.0 KB copied\n';
    assert.deepEqual(output(false, [copying, 0], [copying, 1000], [copying, 5000]), [line, line]);
  });

  it('explains a lasting fault once', () => {
    const held = { ...copying, step: { ...step, progress: 0 }, waitingFor: 'it rains', remedy: 'Wait' };
    const explained = (...times: number[]) =>
      output(true, ...times.map((ms): [ResizeSummary, number] => [held, ms])).filter((text) =>
        text.includes('Wait.'),
      );
    assert.deepEqual([explained(0, 4000).length, explained(0, 5000, 6000).length], [0, 1]);
  });
});

describe('carrying out a resize', () => {
  /** Prepares a second shard on two nodes. `onRequest` answers CLUSTER ADDSHARDS, after it has taken effect. */
  async function prepared(t: TestContext, onRequest: (cluster: FakeCluster) => string) {
    const cluster = await FakeCluster.start(4);
    t.onTestFinished(() => cluster.close());
    const first = topologyOf({ shards: 1, replicas: 1, nodes: cluster.nodes });
    cluster.topology = first;
    cluster.onCommand = (_, words) => {
      if (words[0] === 'INFO') return '+';
      cluster.topology = withNewShard(first, 2);
      return onRequest(cluster);
    };
    const resize = await prepareResize(
      { host: '127.0.0.1', port: cluster.nodes[3].port, password: '' },
      add(),
    );
    return { cluster, resize: isRefusal(resize) ? assert.fail(refusalText(resize)) : resize };
  }

  it('waits for the other nodes of a machine that has just started, but not for those of an older one', async (t) => {
    const cluster = await FakeCluster.start(4);
    t.onTestFinished(() => cluster.close());
    const asked = { host: '127.0.0.1', port: cluster.nodes[2].port, password: '' };
    const withNodes = (count: number) =>
      topologyOf({ shards: 1, replicas: 1, nodes: cluster.nodes.slice(0, count) });
    for (const uptime of [60, 1]) {
      cluster.topology = withNodes(3);
      let looks = 0;
      cluster.onCommand = (node) => {
        if (node === 3 && ++looks === 2) cluster.topology = withNodes(4);
        return `+uptime_in_seconds:${uptime}`;
      };
      assert.equal(isRefusal(await prepareResize(asked, add())), uptime === 60);
    }
  });

  it('switches to another node, and does not send a request again that has taken effect', async (t) => {
    const { cluster, resize } = await prepared(t, (cluster) => {
      cluster.stop(4);
      return '-ERR the change may or may not have been made: the leader has failed';
    });
    const failure = await carryOut(resize, () => {
      cluster.topology = afterStep(cluster.topology as Topology);
    });
    assert.equal(failure, undefined);
    assert.deepEqual(
      cluster.commands.filter((line) => !line.includes('INFO')),
      ['4: CLUSTER ADDSHARDS 1'],
    );
  });

  it('fails if the new shard is removed meanwhile', async (t) => {
    const { cluster, resize } = await prepared(t, () => '+OK');
    const failure = await carryOut(resize, () => {
      const change = { kind: 'drain-shards', version: 2, shards: [2], copiesKeys: true, reason: '' } as const;
      cluster.topology = changed(cluster.topology as Topology, change);
    });
    assert.match(
      refusalText(failure ?? assert.fail()),
      /^Shard 2 was not added, because `remove-shard` has canceled that/,
    );
  });

  it('gives up with the remedy if a fault lasts', async (t) => {
    const { resize } = await prepared(t, (cluster) => {
      cluster.stop(3);
      return '+OK';
    });
    const failure = await carryOut(resize, () => {}, 0);
    assert.match(
      refusalText(failure ?? assert.fail()),
      /because shard 2 has no primary that answers\. .*continue by itself\.$/,
    );
  });
});
