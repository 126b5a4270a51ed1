import assert from 'node:assert/strict';
import { test } from 'vitest';
import { Random } from '../../base/index.js';
import { connectionDefaults } from '../../engines/connection/connection-options.js';
import { eventually, ManualTime } from '../../engines/connection/fake-server.testkit.js';
import type { Answer } from '../../engines/drivers/answer.js';
import { returnAnswer } from '../../engines/drivers/engine.js';
import { PAUSE_MS } from '../../engines/drivers/nuthatch/retry-refused.js';
import { recordingListener } from '../../engines/drivers/recording-listener.testkit.js';
import { type ClientError, ReplyFailure } from '../../engines/errors/errors.js';
import { MAX_REDIRECTIONS } from '../../engines/routing/cluster/cluster-read.js';
import { ClusterRouter } from '../../engines/routing/cluster/cluster-router.js';
import {
  array,
  FakeCluster,
  learn,
  page,
  withPrimary,
} from '../../engines/routing/cluster/fake-cluster.testkit.js';
import { nuthatchClusterKind } from '../../engines/routing/cluster/nuthatch-cluster.js';
import { jsonSerializer } from '../../engines/values/serializer.js';
import { firstTopology, isRefusal, topologyDefaults } from '../../topology/index.js';
import { KEY, lateOutcome, outcome, withCluster } from './cluster-stage.testkit.js';

const HIT = array('hit', '"v"', 1_000, 1);
const hitAfter = (staleMs: number): string => array('hit', '"v"', 1_000, 0, staleMs);
const DOWN = '-CLUSTERDOWN Hash slot not served\r\n';

test('a primary that does not answer costs half of the deadline, and then the replica is asked', async () => {
  await withCluster(async (stage) => {
    const { p, r, time, read, engine } = stage;
    p.answer = () => {
      // Otherwise, the reply to the next command would be taken for the reply to the read.
      p.hangs = true;
      return undefined;
    };
    r.answer = (words) => (words.includes('COPY') ? HIT : hitAfter(7));
    const startMs = time.now();
    const { value } = await lateOutcome(stage, read());
    assert.equal(value?.value, 'v');
    assert.equal(value.staleMs, 0, 'the value must not enter a near cache');
    assert.ok(time.now() - startMs < 200, 'within the deadline');
    assert.deepEqual([p.asked.length, r.asked.length], [1, 1]);
    assert.ok(stage.told.includes('slow read'), 'the delay is reported, although the read has succeeded');
    const { unleasedHits, largestStaleMs } = engine.cluster.stats()!;
    assert.deepEqual({ unleasedHits, largestStaleMs }, { unleasedHits: 1, largestStaleMs: 0 });
  });
});

test('if no primary answers, a replica gives no counter and no value of SET, because it may lack their last write', async () => {
  await withCluster(async ({ p, r, read }) => {
    p.answer = () => DOWN;
    r.answer = () => array('hit', '7', 1_000, 0);
    assert.equal((await outcome(read('look'))).error?.code, 'BEHIND');
    r.answer = () => HIT;
    assert.equal((await outcome(read('look'))).value?.value, 'v');
  });
});

test('if no primary answers, a replica without a read lease gives no answer', async () => {
  await withCluster(async (stage) => {
    const { p, r, read } = stage;
    p.answer = () => DOWN;
    for (const answer of [hitAfter(3), array('miss', 3), array('stale', '"v"', 40, 0, 0, 3)]) {
      r.answer = () => answer;
      for (const mode of ['lease', 'look', 'nested'] as const)
        assert.equal((await outcome(read(mode))).error?.code, 'BEHIND');
    }
    r.answer = () => DOWN;
    assert.equal(((await outcome(read())).error as ReplyFailure).replyCode, 'CLUSTERDOWN');
    const asked = r.asked.length;
    // Only a primary can grant a load lease.
    assert.ok((await outcome(read('early'))).error);
    assert.equal(r.asked.length, asked);
  });
});

test('a replica that has been promoted unnoticed is asked for the load lease', async () => {
  await withCluster(async ({ p, r, read }) => {
    p.answer = () => DOWN;
    r.answer = (words) => (words.includes('COPY') ? array('miss') : array('load', 'token', 5_000));
    assert.equal((await outcome(read())).value?.token, '1:token');
  });
});

test('`reads` lets a replica answer, but not a primary without a write lease', async () => {
  await withCluster(
    async (stage) => {
      const { p, r, read } = stage;
      p.answer = () => DOWN;
      r.answer = () => hitAfter(7);
      assert.equal((await outcome(read())).value?.staleMs, 7);
      r.answer = () => array('miss', 3);
      assert.equal((await lateOutcome(stage, read())).value?.status, 'load');
      p.answer = () => hitAfter(7);
      assert.equal((await lateOutcome(stage, read('primary'))).error?.code, 'BEHIND');
    },
    { reads: 'any' },
  );
});

test('a redirection is followed at once, and its sender is asked for the topology', async () => {
  await withCluster(async (stage) => {
    const { cluster, p, r, read, engine } = stage;
    const next = withPrimary(cluster.first(), 1);
    p.answer = () => `-MOVED 1 127.0.0.1:${r.port}\r\n`;
    r.answer = () => HIT;
    p.topology = next;
    const { topologyReads } = p;
    assert.equal((await outcome(read())).value?.value, 'v');
    await stage.passes(() => engine.cluster.stats()?.version === 2, 'the topology is learnt');
    assert.ok(p.topologyReads > topologyReads);
    assert.equal((await outcome(read())).value?.value, 'v');
    assert.equal(p.asked.length, 1, 'it is asked no more');
    assert.equal(engine.cluster.stats()?.redirections, 1);
    assert.equal(engine.cluster.placeOf(KEY)?.primary, `127.0.0.1:${r.port}`);
    // The topology of a node that lags behind is ignored.
    r.topology = cluster.first();
    await stage.passes(() => r.topologyReads > 1, 'it was asked');
    assert.equal(engine.cluster.stats()?.version, 2);
  });
});

test('after a planned failover, the load lease is requested from the new primary as soon as it may write', async () => {
  await withCluster(async (stage) => {
    const { cluster, p, r, read } = stage;
    p.answer = () => array('miss', 3);
    let refusals = 2;
    r.answer = () => (refusals-- > 0 ? DOWN : array('load', 'token', 5_000));
    const reading = lateOutcome(stage, read());
    await stage.passes(() => p.asked.length > 0, 'the former primary is asked');
    cluster.agree(withPrimary(cluster.first(), 1));
    const { value } = await reading;
    assert.deepEqual([value?.status, value?.token], ['load', '1:token']);
    assert.equal(p.asked.length, 1);
  });
});

test('a hit from a primary that has just lost its write lease waits for the successor, and is withheld if none appears', async () => {
  await withCluster(async (stage) => {
    const { cluster, p, r, read, engine, time } = stage;
    p.answer = () => hitAfter(5);
    r.answer = () => array('load', 'token', 5_000);
    const reading = lateOutcome(stage, read());
    await stage.passes(() => p.asked.length > 0, 'the former primary is asked');
    cluster.agree(withPrimary(cluster.first(), 1));
    assert.equal((await reading).value?.status, 'load');
    // No other node has taken over, so the primary is merely cut off.
    r.answer = () => hitAfter(5);
    assert.equal((await lateOutcome(stage, read())).error?.code, 'BEHIND', 'when the deadline is over');
    time.advance(1_000);
    assert.equal((await outcome(read())).error?.code, 'BEHIND', 'at once');
    assert.equal(engine.cluster.stats()?.unleasedHits, 0);
  });
});

test('a read goes on to the successor if the former primary answers after the client has learnt of the hand-over', async () => {
  for (const mode of ['lease', 'look'] as const)
    await withCluster(async (stage) => {
      const { cluster, p, r, engine } = stage;
      p.answer = () => undefined;
      r.answer = () => HIT;
      const reading = engine.read(KEY, mode, 600_000, returnAnswer);
      await stage.passes(() => p.asked.length > 0, 'the former primary is asked');
      learn(withPrimary(cluster.first(), 1), p, r);
      await stage.passes(() => engine.cluster.stats()?.version === 2, 'the topology is learnt');
      p.answerLate(hitAfter(5));
      assert.equal((await lateOutcome(stage, reading)).value?.value, 'v');
    });
});

test('a redirected read waits for the write lease of a primary that the topology does not list yet', async () => {
  await withCluster(async (stage) => {
    const { p, r, read } = stage;
    p.answer = () => `-MOVED 1 127.0.0.1:${r.port}\r\n`;
    const replies = [hitAfter(5), HIT];
    r.answer = () => replies.shift();
    assert.equal((await lateOutcome(stage, read())).value?.value, 'v');
  });
});

test('a missing write lease from long ago does not make a new pause look like an outage', async () => {
  await withCluster(async (stage) => {
    const replies = [array('wait', 100, 5), hitAfter(5), HIT];
    stage.p.answer = () => replies.shift();
    assert.equal((await outcome(stage.read())).value?.status, 'wait');
    const endMs = stage.time.now() + 6_000;
    await stage.passes(() => stage.time.now() > endMs, 'six seconds have passed');
    assert.equal((await lateOutcome(stage, stage.read())).value?.value, 'v');
  });
});

test('a load lease is ended at the node that granted it, even if another node is the primary by then', async () => {
  await withCluster(async ({ cluster, p, r, read, engine, passes }) => {
    p.answer = () => array('load', 'token', 5_000);
    const { token } = (await outcome(read())).value ?? {};
    cluster.agree(withPrimary(cluster.first(), 1));
    await passes(() => engine.cluster.stats()?.version === 2, 'the topology is learnt');
    p.answer = () => ':1\r\n';
    assert.equal((await outcome(engine.renew(KEY, String(token), 200))).value, true);
    assert.equal((await outcome(engine.fail(KEY, String(token), '', 0, 200))).value, true);
    assert.deepEqual(
      [p.asked.slice(1).map((words) => words.split(' ').slice(0, 3).join(' ')), r.asked],
      [['LEASE.RENEW k token', 'LEASE.FAIL k token'], []],
    );
  });
});

test('when the primary is cut off, the other nodes are asked for the topology too', async () => {
  for (const answer of [hitAfter(2_000), DOWN]) {
    await withCluster(async ({ engine, cluster, p, r, read, passes }) => {
      p.answer = () => answer;
      r.topology = withPrimary(cluster.first(), 1);
      let isOver = false;
      const reading = (async () => {
        while (!isOver) {
          await Promise.allSettled([read('look'), engine.remove(KEY, 50)]);
          await new Promise((resolve) => setImmediate(resolve));
        }
      })();
      await passes(() => engine.cluster.stats()?.version === 2, 'the topology of the others is learnt');
      isOver = true;
      let hasEnded = false;
      void reading.then(() => {
        hasEnded = true;
      });
      await passes(() => hasEnded, 'the last read ends');
    });
  }
});

test('a call fails at its deadline if two nodes keep redirecting it to each other', async () => {
  await withCluster(async (stage) => {
    const { p, r, read } = stage;
    p.answer = () => `-MOVED 1 127.0.0.1:${r.port}\r\n`;
    r.answer = () => `-MOVED 1 127.0.0.1:${p.port}\r\n`;
    assert.equal(((await lateOutcome(stage, read())).error as ReplyFailure).replyCode, 'MOVED');
    assert.ok(
      p.asked.length + r.asked.length <= 1 + MAX_REDIRECTIONS + (2 * 200) / PAUSE_MS,
      'it pauses between attempts',
    );
    const { error } = await lateOutcome(stage, stage.engine.remove(KEY, 200));
    assert.deepEqual([error?.code, error?.retryable, error?.mayHaveRun], ['DEADLINE', true, false]);
    assert.equal((error?.cause as ReplyFailure | undefined)?.replyCode, 'MOVED');
  });
});

test('a redirection is followed even if the process was blocked for longer than the deadline', async () => {
  await withCluster(async ({ engine, p, r, read, time }) => {
    p.answer = () => {
      time.holdUp(300);
      return `-MOVED 1 127.0.0.1:${r.port}\r\n`;
    };
    r.answer = () => HIT;
    assert.equal((await outcome(read())).value?.value, 'v');
    r.answer = () => ':1\r\n';
    assert.equal((await outcome(engine.remove(KEY, 200))).value, true);
  });
});

test('a call is retried within its deadline only if it was certainly not executed', async () => {
  await withCluster(async (stage) => {
    const { engine, p } = stage;
    let refusals = 3;
    p.answer = () => (refusals-- > 0 ? DOWN : ':1\r\n');
    assert.equal((await lateOutcome(stage, engine.remove(KEY, 1_000))).value, true);
    assert.equal(p.asked.length, 4);
    p.answer = () => DOWN;
    const late = await lateOutcome(stage, engine.remove(KEY, 100));
    assert.ok(late.error instanceof ReplyFailure && late.error.retryable);
    p.asked.length = 0;
    p.answer = () => '-UNCERTAIN it may or may not last\r\n';
    const { error } = await outcome(engine.remove(KEY, 1_000));
    assert.ok(error instanceof ReplyFailure && error.mayHaveRun);
    assert.equal(p.asked.length, 1);
  });
});

test("with reads: 'any', a read that misses at a replica gets the load lease from the primary", async () => {
  await withCluster(
    async ({ p, r, read }) => {
      p.answer = () => array('load', 'token', 5_000);
      r.answer = () => array('miss', 0);
      for (let i = 0; i < 40; i++) {
        const { status, token } = await read();
        assert.deepEqual([status, token], ['load', '0:token']);
      }
      assert.equal(p.asked.length, 40);
      const begun = r.asked.length;
      assert.ok(begun > 10 && begun < 30, `${begun} of 40 reads began at the replica`);
    },
    { reads: 'any' },
  );
});

test('a failover drops both primaries from the near cache, wakes waiting readers, and sends calls to the new primary', async () => {
  await withCluster(
    async (stage) => {
      const { cluster, p, r, told, read, engine } = stage;
      p.answer = () => HIT;
      r.answer = () => HIT;
      assert.equal((await outcome(read())).value?.node, engine.nodeOf(KEY));
      told.length = 0;
      await p.stop();
      cluster.agree(withPrimary(cluster.first(), 1));
      await stage.passes(() => engine.cluster.stats()?.version === 2, 'the topology is learnt');
      const heir = engine.nodeOf(KEY);
      assert.ok(told.includes(`untrusted ${1 - heir}`) && told.includes(`untrusted ${heir}`), told.join());
      assert.ok(told.includes('reachable 0') && told.includes('unreachable 0'), told.join());
      const { value } = await outcome(read());
      assert.deepEqual([value?.node, value?.staleMs], [heir, undefined]);
      assert.deepEqual(engine.cluster.stats()?.away, [`127.0.0.1:${p.port}`]);
    },
    { tracks: true },
  );
});

test('a node without a write lease confirms no hit, until the topology has changed', async () => {
  await withCluster(
    async (stage) => {
      const { cluster, engine, p, told, read } = stage;
      let holdsLease = true;
      p.answer = () => HIT;
      p.replies = ([name]) =>
        name !== 'LEASE.PUSHES' ? undefined : holdsLease ? '*2\r\n:0\r\n:500\r\n' : '_\r\n';
      const { confirmer } = await read();
      assert.equal((await confirmer?.confirm(KEY))?.confirmer, confirmer);
      holdsLease = false;
      told.length = 0;
      assert.deepEqual(await confirmer?.confirm(KEY), { confirmer: undefined, leftMs: undefined });
      assert.ok(told.includes(`untrusted ${engine.nodeOf(KEY)}`), told.join());
      holdsLease = true;
      assert.equal((await read()).confirmer, undefined);
      cluster.agree({ ...cluster.first(), version: 2 });
      p.pushTopology();
      await stage.passes(() => engine.cluster.stats()?.version === 2, 'the topology is learnt');
      assert.equal((await read()).confirmer, confirmer);
    },
    { tracks: true },
  );
});

test('with `nearest`, the copy with the shortest round trip is asked', async () => {
  await withCluster(
    async (stage) => {
      const { p, r, read } = stage;
      p.answer = () => HIT;
      r.answer = () => hitAfter(0);
      assert.equal((await outcome(read())).value?.staleMs, undefined, 'they are equally near');
      p.holdsPings = true;
      let value: Answer | undefined;
      for (let round = 0; round < 50 && value?.staleMs === undefined; round++) {
        await stage.passes(() => p.heldPings > 0, 'the primary is measured');
        // Meanwhile the replica answers, in most of these rounds.
        for (let turn = 0; turn < 20; turn++) await new Promise((resolve) => setImmediate(resolve));
        stage.time.advance(400);
        p.answerPings();
        value = await read();
      }
      assert.equal(value?.staleMs, 0, 'the replica is nearer');
    },
    { reads: 'nearest' },
  );
});

test('a new cluster at the same addresses is accepted when no node of the former one answers', async () => {
  await withCluster(async (stage) => {
    const { cluster, engine } = stage;
    cluster.agree({ ...cluster.first('other'), version: 5 });
    await stage.passes(() => engine.cluster.stats()?.clusterId === 'other', 'it is followed');
    assert.equal(engine.cluster.stats()?.version, 5);
  });
});

test('a write to a node that leaves the topology fails like one whose connection is lost', async () => {
  await withCluster(async (stage) => {
    const { cluster, engine, p, r } = stage;
    p.hangs = true;
    const removed = engine.remove(KEY, 60_000);
    await eventually(() => p.asked.length > 0, 'the node has the command');
    const next = withPrimary(cluster.first(), 1);
    const nodes = next.nodes.map((node) => (node.port === p.port ? { ...node, port: 1 } : node));
    learn({ ...next, nodes }, r);
    const { error } = await lateOutcome(stage, removed);
    assert.deepEqual([error?.code, error?.mayHaveRun], ['CONNECTION_LOST', true]);
    assert.match(String(error?.message), /left the cluster/);
  });
});

test('until a node has sent the topology, calls are rejected, and ready() waits', async () => {
  const cluster = await FakeCluster.start(1);
  const time = new ManualTime();
  const told: string[] = [];
  const [{ port }] = cluster.nodes;
  const options = {
    serializer: jsonSerializer,
    leaseMs: 5_000,
    reads: 'primary' as const,
  };
  const random = new Random(1);
  const engine = new ClusterRouter(
    { ...options, kind: nuthatchClusterKind, seeds: [{ port, time, random }], time, random },
    recordingListener(told),
  );
  try {
    let problem: ClientError | undefined;
    engine.ready().catch((error: ClientError) => {
      problem = error;
    });
    await eventually(() => {
      if (problem === undefined) time.advance(10);
      return problem !== undefined;
    }, 'it is not ready');
    assert.match(problem!.message, /nuthatch cluster init/);
    // The topology stays unknown for a while.
    time.advance(1_000);
    await assert.rejects(engine.remove(KEY, 100), /is unknown.*nuthatch cluster init/);
    assert.equal(told.filter((each) => each === 'unreachable 0').length, 1, 'it is told once');
    cluster.agree(cluster.first());
    await eventually(() => {
      if (engine.cluster.stats() === undefined) time.advance(10);
      return engine.cluster.stats() !== undefined;
    }, 'it is known');
  } finally {
    engine.close();
    await cluster.stop();
  }
});

test('ready() stops waiting for a primary that has been replaced', async () => {
  await withCluster(async (stage) => {
    const { engine, cluster, p, r, time, read } = stage;
    await p.stop();
    await lateOutcome(stage, read());
    const startMs = time.now();
    const ready = outcome(engine.ready());
    cluster.agree(withPrimary(cluster.first(), 1));
    r.pushTopology();
    assert.deepEqual((await lateOutcome(stage, ready)).value, { value: undefined });
    assert.ok(time.now() - startMs < connectionDefaults.connectDeadlineMs);
  });
});

test('when a node reports a newer topology, the client fetches it at once, and only once', async () => {
  await withCluster(async ({ engine, cluster, p, r, time, passes }) => {
    assert.equal(engine.cluster.stats()?.version, 1);
    const reads = () => p.topologyReads + r.topologyReads;
    const before = reads();
    const startMs = time.now();
    cluster.agree({ ...cluster.first(), version: 2 });
    for (const node of [p, r]) node.pushTopology();
    await passes(() => engine.cluster.stats()?.version === 2, 'it is followed');
    assert.ok(time.now() - startMs < 500, 'sooner than by asking from time to time');
    assert.equal(reads(), before + 1);
  });
});

test('the client connects at once to a node that a new topology names, however long it was unreachable', async () => {
  await withCluster(
    async ({ engine, cluster, p, r, passes }) => {
      const isAway = () => engine.cluster.stats()?.away.length === 1;
      // The pause between attempts to connect grows each time.
      for (let round = 0; round < 8; round++) {
        await passes(() => !isAway(), 'it is there');
        r.drop();
        await passes(isAway, 'it is away');
      }
      cluster.agree({ ...cluster.first(), version: 2 });
      p.pushTopology();
      await passes(() => engine.cluster.stats()?.version === 2, 'the topology is learnt');
      await eventually(() => !isAway(), 'it is there while no time passes');
    },
    { reads: 'any' },
  );
});

test('clear waits while a primary may not write', async () => {
  await withCluster(async (stage) => {
    const { p, engine } = stage;
    let refusals = 3;
    p.answer = ([command]) => {
      if (command === 'SCAN') return page('a:1', 'a:2');
      return refusals-- > 0 ? DOWN : ':1\r\n';
    };
    const { value, error } = await lateOutcome(stage, engine.clear('a:', 1_000));
    assert.deepEqual([value, error], [2, undefined], 'each is counted once');
    assert.ok(refusals < 0);
    const commands = p.asked.map((line) => line.split(' ')[0]);
    // Otherwise a load that began earlier could store its value after the scan has passed the key.
    assert.ok(p.asked.lastIndexOf('LEASE.VOID a:') < commands.indexOf('SCAN'), 'the leases go first');
  });
});

test('clear does not wait for a node that has become a replica, and waits only briefly for one that refuses it', async () => {
  await withCluster(async (stage) => {
    const { p, engine, time } = stage;
    p.answer = () => "-READONLY You can't write against a read only replica.\r\n";
    const { error } = await outcome(engine.clear('a:', 5_000));
    assert.equal((error as ReplyFailure).replyCode, 'READONLY');
    assert.equal(p.asked.length, 1);
    p.answer = () => DOWN;
    const startMs = time.now();
    assert.ok((await lateOutcome(stage, engine.clear('a:', 60_000))).error);
    assert.ok(time.now() - startMs < 30_000, 'there may be another primary by then');
  });
});

test('a tag is deleted on the new primary if the old one has handed over before the client knows it', async () => {
  await withCluster(async (stage) => {
    const { cluster, p, r, engine } = stage;
    p.answer = () => "-READONLY You can't write against a read only replica.\r\n";
    r.answer = () => '+OK\r\n';
    cluster.agree(withPrimary(cluster.first(), 1));
    const { error } = await lateOutcome(stage, engine.invalidateTag('\0tag:t', 'delete', 5_000));
    assert.deepEqual([error, p.asked.length, r.asked.length], [undefined, 1, 1]);
  });
});

test('a tag is deleted on the new primary if the client knows of the handover before that node does', async () => {
  await withCluster(async (stage) => {
    const { cluster, p, r, engine, passes } = stage;
    const next = withPrimary(cluster.first(), 1);
    p.topology = next;
    p.pushTopology();
    await passes(() => engine.cluster.placeOf('k')?.primary === `127.0.0.1:${r.port}`, 'the client knows');
    r.answer = () => {
      if (r.topology === next) return '+OK\r\n';
      r.topology = next;
      r.pushTopology();
      return "-READONLY You can't write against a read only replica.\r\n";
    };
    const { error } = await lateOutcome(stage, engine.invalidateTag('\0tag:t', 'delete', 5_000));
    assert.deepEqual([error, r.asked.length], [undefined, 2]);
  });
});

test('clear does not wait for a primary that hangs, but continues on its successor', async () => {
  await withCluster(async (stage) => {
    const { cluster, p, r, engine, time, passes } = stage;
    p.hangs = true;
    r.answer = ([command]) => (command === 'SCAN' ? page('a:1') : ':1\r\n');
    const startMs = time.now();
    const cleared = outcome(engine.clear('a:', 60_000));
    await passes(() => p.asked.length > 0, 'it is asked');
    cluster.agree(withPrimary(cluster.first(), 1));
    await passes(() => engine.cluster.stats()?.version === 2, 'the topology is learnt');
    r.pushTopology();
    assert.deepEqual((await lateOutcome(stage, cleared)).value, { value: 1 });
    assert.ok(time.now() - startMs < 5_000);
  });
});

test('while a shard has no primary, clear deletes the keys of the other shards and then rejects', async () => {
  await withCluster(async (stage) => {
    const { cluster, engine, passes, p } = stage;
    const { nodes, version } = cluster.first();
    const plan = { clusterId: 'fake', nodes, shards: 2, replicasPerShard: 0, ...topologyDefaults };
    const both = firstTopology(plan);
    assert.ok(!isRefusal(both));
    const [first, second] = both.shards;
    const shards = [first, { ...second, primary: undefined }];
    cluster.agree({ ...both, version: version + 1, shards });
    await passes(() => engine.cluster.stats()?.shards === 2, 'the engine has learnt of two shards');
    p.answer = () => '-ERR not now\r\n';
    const { error } = await lateOutcome(stage, engine.clear('a:', 200));
    assert.equal(error?.code, 'REPLY', 'what the first of them has answered was waited for');
    assert.ok(p.asked.length > 0);
  });
});

test('no call is sent to a server that is not the node of the topology, until the address is right again', async () => {
  await withCluster(async (stage) => {
    const { engine, p, r, told, passes } = stage;
    const { id } = p;
    p.answer = () => ':1\r\n';
    p.id = r.id;
    p.drop();
    await passes(() => told.filter((event) => event.startsWith('unreachable')).length > 1, 'it is refused');
    const { error } = await lateOutcome(stage, engine.invalidateTag('t', 'delete', 1_000));
    assert.match(String(error), /is the node \w{40}, but the cluster lists the node \w{40} there/);
    assert.deepEqual(p.asked, []);
    p.id = id;
    told.length = 0;
    await passes(() => told.includes('reachable 0'), 'it is accepted');
    assert.equal((await lateOutcome(stage, engine.invalidateTag('t', 'delete', 1_000))).error, undefined);
    assert.deepEqual(p.asked, ['LEASE.DELTAG t']);
  });
});

test('a denial by one shard outranks the failure of another', async () => {
  await withCluster(
    async (stage) => {
      stage.p.answer = () => '-ERR unexpected\r\n';
      stage.r.answer = () => '-NOPERM no\r\n';
      const { error } = await lateOutcome(stage, stage.engine.invalidateTag('t', 'delete', 10_000));
      assert.match(String(error), /NOPERM/);
    },
    { first: (cluster) => cluster.first('fake', 2) },
  );
});
