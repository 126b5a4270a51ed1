/**
 * The client while slots move. The nodes are fakes, so each test can hold a move at the moment that matters. `p` is the
 * primary of shard 1, which has all slots at first, and `r` is the primary of shard 2. test/model runs real moves.
 */
import assert from 'node:assert/strict';
import { test } from 'vitest';
import { SLOT_COUNT, textSlot } from '../../base/index.js';
import { eventually } from '../../engines/connection/fake-server.testkit.js';
import type { Payload } from '../../engines/drivers/engine.js';
import type { ReplyFailure } from '../../engines/errors/errors.js';
import {
  array,
  type FakeCluster,
  type FakeNode,
  learn,
  page,
} from '../../engines/routing/cluster/fake-cluster.testkit.js';
import { MAX_WRITE_PAUSE_MS } from '../../engines/routing/cluster/write-pauses.js';
import type { Topology } from '../../topology/index.js';
import { KEY, lateOutcome, outcome, type Stage, withCache, withCluster } from './cluster-stage.testkit.js';

const ONE = ':1\r\n';
const ZERO = ':0\r\n';
const DOWN = '-CLUSTERDOWN this node has lost its write lease\r\n';
const CUT_OFF = '-CUTOFF this node may not write at present\r\n';
const PAYLOAD: Payload = { data: '1', ttlMs: 1_000, freshMs: 1_000, loadMs: 0, isAbsent: false };
const KEY_SLOT = textSlot(KEY);

const movedTo = ({ port }: FakeNode): string => `-MOVED ${KEY_SLOT} 127.0.0.1:${port}\r\n`;
const commandsOf = ({ asked }: FakeNode): string[] => asked.map((line) => line.split(' ')[0]);

function twoShards(cluster: FakeCluster): Topology {
  const first = cluster.first();
  const [shard] = first.shards;
  const { node, incarnation } = first.nodes[1];
  const shards = [
    { ...shard, replicas: [] },
    { ...shard, id: 2, primary: { node, incarnation }, replicas: [], vnodes: [] },
  ];
  return { ...first, shards };
}

/** Returns the next topology, in which shard 2 owns the slots from `first` on, and shard 1 has a new epoch. */
function moved(topology: Topology, first = KEY_SLOT): Topology {
  const shards = topology.shards.map((shard) =>
    shard.id === 1 ? { ...shard, epoch: shard.epoch + 1 } : shard,
  );
  const slots = [
    { first: 0, last: first - 1, shard: 1 },
    { first, last: SLOT_COUNT - 1, shard: 2 },
  ];
  return { ...topology, version: topology.version + 1, shards, slots };
}

function withTwoShards(body: (stage: Stage, first: Topology) => Promise<void>): Promise<void> {
  return withCluster((stage) => body(stage, twoShards(stage.cluster)), { first: twoShards });
}

/** Like `withTwoShards`, but the client has not heard of shard 2 yet. */
function withUnknownShard(body: (stage: Stage, first: Topology) => Promise<void>): Promise<void> {
  const first = (cluster: FakeCluster): Topology => {
    const both = twoShards(cluster);
    return { ...both, shards: both.shards.slice(0, 1) };
  };
  return withCluster((stage) => body(stage, twoShards(stage.cluster)), { first });
}

function untilKnown({ engine, passes }: Stage, { version }: Topology): Promise<void> {
  return passes(() => engine.cluster.stats()?.version === version, 'the client knows the topology');
}

test('a tag is also deleted on a shard that has just received slots', async () => {
  await withUnknownShard(async ({ engine, p, r }, first) => {
    r.answer = () => ONE;
    p.answer = () => {
      if (p.asked.length === 1) learn(moved(first), p, r);
      return ONE;
    };
    // Time stands still, so the client does not poll.
    await engine.invalidateTag('t', 'delete', 1_000);
    assert.deepEqual(r.asked, ['LEASE.DELTAG t']);
  });
});

test('tags of the same tick share one command for each shard, also when slots move', async () => {
  await withUnknownShard(async ({ engine, p, r }, first) => {
    r.answer = () => ONE;
    p.answer = () => {
      if (p.asked.length === 1) learn(moved(first), p, r);
      return ONE;
    };
    await Promise.all(['a', 'b', 'c'].map((tag) => engine.invalidateTag(tag, 'delete', 1_000)));
    assert.deepEqual(new Set(p.asked), new Set(['LEASE.DELTAG a b c']));
    assert.deepEqual(r.asked, ['LEASE.DELTAG a b c']);
  });
});

test('a denied tag does not fail the other tags of its fan-out', async () => {
  await withTwoShards(async ({ engine, p }) => {
    p.answer = (words) => (words.includes('denied') ? '-NOPERM no access to this key\r\n' : ONE);
    const outcomes = ['a', 'denied'].map((tag) =>
      engine.invalidateTag(tag, 'delete', 1_000).catch((error: ReplyFailure) => error.replyCode),
    );
    assert.deepEqual(await Promise.all(outcomes), [undefined, 'NOPERM']);
  });
});

for (const news of ['the topology', 'a redirection'])
  test(`the target must confirm a pending tag again when ${news} reveals a move`, async () => {
    await withTwoShards(async (stage, first) => {
      const { engine, p, r, pendingTags, read } = stage;
      const before = moved(first, KEY_SLOT + 1);
      learn(before, p, r);
      await untilKnown(stage, before);
      const deleteTag = () => outcome(engine.invalidateTag('t', 'delete', 1_000));
      r.answer = ([command]) => (command === 'LEASE.DELTAG' ? ONE : array('miss'));
      // A source that has confirmed the tag only after the move has not passed it on.
      p.answer = ([command]) => (command === 'LEASE.DELTAG' ? ONE : movedTo(r));
      pendingTags.failed('t');
      await deleteTag();
      const announce = (): Promise<void> => {
        learn(moved(before), p, r);
        return untilKnown(stage, moved(before));
      };

      if (news === 'the topology') await announce();
      await assert.rejects(read('look'), /tag/);
      assert.deepEqual(commandsOf(r), ['LEASE.DELTAG']);

      await announce();
      await deleteTag();
      assert.equal((await read('look')).status, 'miss');
    });
  });

test('a write does not overtake a tag of the same tick', async () => {
  await withTwoShards(async ({ engine, p }) => {
    p.answer = () => ONE;
    await Promise.all([engine.invalidateTag('t', 'delete', 1_000), engine.put(KEY, PAYLOAD, 1_000)]);
    assert.deepEqual(commandsOf(p), ['LEASE.DELTAG', 'LEASE.FILL']);
  });
});

test('a scan that straddles a move is repeated, and counts the keys of both rounds', async () => {
  await withUnknownShard(async ({ engine, p, r }, first) => {
    let pages = 0;
    r.answer = ([command]) => (command === 'SCAN' ? page('a:moved') : ONE);
    p.answer = ([command]) => {
      if (command !== 'SCAN') return ONE;
      if (pages++ > 0) return page();
      learn(moved(first), p, r);
      return page('a:stays');
    };
    assert.equal(await engine.clear('a:', 1_000), 2);
    assert.ok(r.asked.includes('UNLINK a:moved'));
  });
});

test('a scan is repeated on a target that learns of the move after the client, and only there', async () => {
  await withTwoShards(async (stage, first) => {
    const { engine, p, r } = stage;
    const next = moved(first);
    learn(next, p);
    await untilKnown(stage, next);
    p.answer = ([command]) => (command === 'SCAN' ? page() : ZERO);
    r.answer = ([command]) => {
      if (command !== 'SCAN') return ONE;
      if (r.topology === next) return page('a:hidden');
      learn(next, r);
      return page();
    };
    assert.deepEqual(await lateOutcome(stage, engine.clear('a:', 1_000)), { value: 1 });
    assert.deepEqual(commandsOf(p), ['LEASE.VOID', 'SCAN', 'LEASE.VOID']);
  });
});

test('a change of the topology that moves no slots neither repeats nor delays a fan-out', async () => {
  await withTwoShards(async (stage, first) => {
    const { engine, p, r } = stage;
    const second = { ...first, version: 2 };
    learn(second, r);
    await untilKnown(stage, second);
    p.answer = () => ONE;
    await engine.invalidateTag('t', 'delete', 1_000);
    p.answer = () => {
      learn({ ...first, version: 3 }, p);
      return ONE;
    };
    await engine.invalidateTag('t', 'delete', 1_000);
    assert.equal(p.asked.length, 2);
  });
});

test('a fan-out does not depend on a shard without slots', async () => {
  await withTwoShards(async ({ engine, p, r }) => {
    await r.stop();
    p.answer = ([command]) => (command === 'SCAN' ? page() : ONE);
    await engine.invalidateTag('t', 'expire', 1_000);
    assert.equal(await engine.clear('a:', 1_000), 0);
  });
});

test('a fan-out ends even if slots move during every round', async () => {
  await withTwoShards(async (stage, first) => {
    const { engine, p, r } = stage;
    let topology = first;
    let firstSlot = SLOT_COUNT;
    r.answer = ([command]) => (command === 'SCAN' ? page() : ONE);
    p.answer = ([command]) => {
      topology = moved(topology, --firstSlot);
      learn(topology, p, r);
      return command === 'SCAN' ? page() : ONE;
    };
    for (const call of [() => engine.invalidateTag('t', 'delete', 1_000), () => engine.clear('a:', 1_000)]) {
      const { error } = await outcome<unknown>(call());
      assert.deepEqual([error?.code, error?.retryable], ['NODE_DOWN', true]);
    }
  });
});

test('the deletion of a tag outlasts a write pause and an UNCERTAIN reply', async () => {
  await withTwoShards(async (stage) => {
    const replies = [DOWN, DOWN, '-UNCERTAIN it may or may not last\r\n', ONE];
    stage.p.answer = () => replies.shift();
    assert.equal(
      (await lateOutcome(stage, stage.engine.invalidateTag('t', 'delete', 1_000))).error,
      undefined,
    );
    assert.deepEqual(replies, []);
  });
});

test('calls succeed although the source and the target redirect them to each other at first', async () => {
  await withTwoShards(async (stage) => {
    const { engine, p, r, read } = stage;
    const [hit, sum] = [array('hit', '"v"', 1_000, 0), ':7\r\n'];
    let bounces = 0;
    p.answer = () => movedTo(r);
    r.answer = ([command]) => (bounces++ < 6 ? movedTo(p) : command === 'LEASE.GET' ? hit : sum);
    const both = Promise.all([read(), engine.increment(KEY, 1, 1_000, 1_000)]);
    const { value } = await lateOutcome(stage, both);
    assert.deepEqual([value?.[0].value, value?.[1]], ['v', 7]);
  });
});

test('a read that is redirected asks the target for the load lease, even if the key is hot', async () => {
  await withCluster(async (stage) => {
    const { p, r, read, passes } = stage;
    p.answer = r.answer = () => array('hit', '"v"', 1_000, 0);
    p.pushHotKeys(KEY);
    while (!r.asked.includes(`LEASE.GET ${KEY} COPY`)) await read();
    p.answer = () => movedTo(r);
    r.answer = (words) => (words[2] === 'COPY' ? array('miss', 0) : array('load', 'token', 5_000));
    const { value } = await lateOutcome({ passes }, read());
    assert.equal(value?.token, '1:token');
  });
});

test('a new node does not inherit the hot keys of a node that has left', async () => {
  await withCluster(async (stage) => {
    const { cluster, p, r, read } = stage;
    p.answer = r.answer = () => array('hit', '"v"', 1_000, 0);
    p.pushHotKeys(KEY);
    while (r.asked.length === 0) await read();
    p.id = 'n-00';
    const next: Topology = { ...cluster.first(), version: 2 };
    learn(next, p, r);
    await untilKnown(stage, next);
    r.asked.length = 0;
    for (let i = 0; i < 20; i++) await read();
    assert.deepEqual(r.asked, []);
  });
});

test('set and writeThrough wait for a write pause beyond their deadline, but not for an outage', async () => {
  await withTwoShards(async (stage) => {
    const { engine, p, time } = stage;
    const resumesMs = time.now() + 400;
    p.answer = ([command]) => {
      if (time.now() < resumesMs) return DOWN;
      return command === 'LEASE.GET' ? array('load', 'token', 5_000) : ONE;
    };
    const both = Promise.all([engine.put(KEY, PAYLOAD, 200), engine.beginWrite(KEY, 200)]);
    assert.deepEqual(await lateOutcome(stage, both), { value: [undefined, '0:token'] });

    p.answer = () => DOWN;
    assert.ok((await lateOutcome(stage, engine.put(KEY, PAYLOAD, 200))).error);
    const startMs = time.now();
    assert.ok((await lateOutcome(stage, engine.put(KEY, PAYLOAD, 200))).error);
    assert.ok(time.now() - startMs < MAX_WRITE_PAUSE_MS / 2);
  });
});

test.for(['fill', 'restore'])(
  'a %s during a write pause is refused, and fails only if the pause turns into an outage',
  async (kind) => {
    await withTwoShards(async ({ engine, p, time }) => {
      const write = () =>
        kind === 'fill' ? engine.fill(KEY, '0:token', PAYLOAD, 200) : engine.restore(KEY, '0:token', 200);
      p.answer = () => CUT_OFF;
      assert.equal(await write(), false);
      time.advance(MAX_WRITE_PAUSE_MS);
      const { error } = await outcome(write());
      assert.equal((error as ReplyFailure).replyCode, 'CUTOFF');
    });
  },
);

test('a read of a slot that stays continues as soon as the source has its write lease again', async () => {
  await withTwoShards(async (stage) => {
    const replies = [array('hit', '"old"', 1_000, 0, 5), array('hit', '"new"', 1_000, 0)];
    stage.p.answer = () => replies.shift();
    const { value } = await lateOutcome(stage, stage.read());
    assert.deepEqual([value?.value, value?.staleMs], ['new', undefined]);
  });
});

test('the nodes of a removed shard can be stopped without being reported as unreachable', async () => {
  await withTwoShards(async (stage, first) => {
    const { engine, p, r, told, time, passes } = stage;
    const next = { ...first, version: 2, shards: first.shards.slice(0, 1) };
    learn(next, p, r);
    await untilKnown(stage, next);
    told.length = 0;
    await r.stop();
    const endMs = time.now() + 200;
    await passes(() => time.now() > endMs, 'the client has had time to reconnect');
    assert.deepEqual([told, engine.cluster.stats()?.away], [[], []]);
  });
});

test('a reader keeps waiting for the load of another process while the topology changes', async () => {
  await withTwoShards(async (stage, first) => {
    await withCache(stage, {}, async (cache) => {
      const { p, r } = stage;
      p.answer = () => array('wait', 5_000);
      const reading = cache.getOrLoad(KEY, () => 'loaded again');
      let topology = first;
      for (let step = 1; step <= 4; step++) {
        await stage.passes(() => cache.stats().waits >= step || cache.stats().loads > 0, 'the reader waits');
        if (step === 4) p.answer = () => array('hit', '"shared"', 1_000, 0);
        topology = moved(topology, SLOT_COUNT - step);
        learn(topology, p, r);
      }
      assert.equal((await lateOutcome(stage, reading)).value, 'shared');
    });
  });
});

test('a value that the target has stored does not enter the near cache under the read lease of the source', async () => {
  await withTwoShards(async (stage) => {
    await withCache(stage, { near: { maxBytes: '1mb' } }, async (cache) => {
      const { p, r } = stage;
      p.answer = () => movedTo(r);
      r.answer = ([command]) => (command === 'LEASE.GET' ? array('load', 'token', 5_000) : ONE);
      await cache.getOrLoad(KEY, () => 'loaded');
      await eventually(() => cache.stats().fills === 1, 'the value is stored');
      assert.equal(cache.stats().near?.entries, 0);
    });
  });
});

/** Answers like a primary that has no values and no barriers. */
function grantLoads([command]: readonly string[]): string {
  if (command === 'LEASE.GET') return array('load', 'token', 5_000);
  return command === 'LEASE.BARRIERAGE' ? '_\r\n' : ONE;
}

for (const keys of [[KEY], [KEY, 'unmoved']])
  test(`the loader of ${keys.join(' and ')} asks for barriers where its load leases come from, whatever the topology says`, async () => {
    await withTwoShards(async (stage) => {
      const { p, r } = stage;
      p.answer = (words) => (words[0] === 'LEASE.GET' && words[1] === KEY ? movedTo(r) : grantLoads(words));
      r.answer = grantLoads;
      await withCache(stage, {}, async (cache) => {
        await cache.getOrLoadMany(keys, async (missing) => {
          const part = await cache.getOrLoad('part', () => 1);
          return new Map(missing.map((key) => [key, part]));
        });
        const wasAsked = (node: FakeNode): boolean => commandsOf(node).includes('LEASE.BARRIERAGE');
        assert.deepEqual([wasAsked(p), wasAsked(r)], [keys.length > 1, true]);
      });
    });
  });

test('a loader does not receive a cached error from a node without its write lease', async () => {
  await withTwoShards(async (stage) => {
    const { p } = stage;
    const withoutTags = (reply: string): string => reply.replace(/_\r\n$/, array());
    const errors: Record<string, string> = {
      current: withoutTags(array('failed', 'No such row.', null, null)),
      doubtful: withoutTags(array('failed', 'No such row.', 700, null)),
    };
    p.answer = (words) => (words[0] === 'LEASE.GET' && errors[words[1]]) || grantLoads(words);
    await withCache(stage, { errorTtl: '1s' }, async (cache) => {
      for (const key of Object.keys(errors)) {
        const render = (): Promise<unknown> => cache.getOrLoad(key, () => 1).catch(({ code }) => code);
        const { value } = await lateOutcome(stage, cache.getOrLoad(`page:${key}`, render));
        assert.equal(value, key === 'current' ? 'LOAD_FAILED' : 1);
      }
    });
  });
});
