import assert from 'node:assert/strict';
import { test } from 'vitest';
import { Connection } from '../../engines/connection/connection.js';
import { returnAnswer } from '../../engines/drivers/engine.js';
import { writeTagHeader } from '../../engines/drivers/redis/tags/tag-format.js';
import type { ReplyFailure } from '../../engines/errors/errors.js';
import { slotOf } from '../../engines/keys/slot-of.js';
import { circuitDefaults } from '../../engines/routing/circuit-breaker.pure.js';
import { array } from '../../engines/routing/cluster/fake-cluster.testkit.js';
import { RedisTopologyReader } from '../../engines/routing/cluster/redis/redis-topology-reader.js';
import { lateOutcome, outcome } from './cluster-stage.testkit.js';
import { FIRST, type Owner, type RedisStage, withRedisCluster } from './fake-redis-cluster.testkit.js';

const HIT = array('hit', '"v"', 1_000, 0);
const SLOT = 7629;
/** The deadline is long, because the clock of these tests runs fast. */
const PATIENCE_MS = 10_000;
const NOSCRIPT = '-NOSCRIPT No matching script.\r\n';

/** The node that had no slots has taken over all slots of the first node. */
const MOVED: readonly Owner[] = [{ first: 0, last: 8191, primary: 3, epoch: 3 }, FIRST[1]];

const settled = <T>(stage: RedisStage, promise: Promise<T>) => lateOutcome({ passes: stage.passes }, promise);

test('an ASK redirects only one call: ASKING precedes each attempt, and the slot map does not change', async () => {
  await withRedisCluster(async ({ nodes, read, engine }) => {
    const [source, , , target] = nodes;
    source.answer = () => `-ASK ${SLOT} 127.0.0.1:${target.port}\r\n`;
    const mapReads = nodes.map((node) => node.mapReads);
    target.answer = ([command]) => (command === 'EVALSHA' ? NOSCRIPT : HIT);
    for (let i = 0; i < 2; i++) assert.equal((await read('k')).value, 'v');
    assert.deepEqual(source.asked, ['GET k', 'GET k']);
    const asked = ['EVAL read k', 'EVALSHA read k', 'EVAL read k'];
    const each = ['GET k', asked[0], 'GET k', ...asked.slice(1)];
    assert.deepEqual(
      target.asked,
      each.flatMap((one) => ['ASKING', one]),
    );
    target.answer = () => ':1\r\n';
    assert.equal(await engine.remove('k', 1_000), true);
    assert.deepEqual(target.asked.slice(-2), ['ASKING', 'EVAL remove k']);
    assert.deepEqual(
      nodes.map((node) => node.mapReads),
      mapReads,
    );
  });
});

test('ASKING ends when the slot has moved, but not when another slot has', async () => {
  await withRedisCluster(async ({ nodes, engine, agree, passes }) => {
    const [source, , , target] = nodes;
    const redirect = (kind: string) => {
      source.answer = () => `-${kind} ${SLOT} 127.0.0.1:${target.port}\r\n`;
    };
    const asksAfter = async (owners: readonly Owner[]) => {
      const changes = engine.cluster.stats()?.changes;
      agree(owners);
      await engine.remove('k', PATIENCE_MS);
      await passes(() => engine.cluster.stats()?.changes !== changes, 'the map is read');
      target.asked.length = 0;
      await engine.remove('k', PATIENCE_MS);
      return target.asked.includes('ASKING');
    };
    target.answer = () => ':1\r\n';
    redirect('ASK');
    await engine.remove('k', PATIENCE_MS);
    // Unlike ASK, MOVED leads to the target without marking the slot again.
    redirect('MOVED');
    assert.equal(await asksAfter([{ ...MOVED[0], last: 0 }, { ...FIRST[0], first: 1 }, FIRST[1]]), true);
    assert.equal(await asksAfter(MOVED), false);
  });
});

test('a write that an ASK redirects to a node that is down fails without a retry', async () => {
  await withRedisCluster(async (stage) => {
    const [source, , , target] = stage.nodes;
    source.answer = () => `-ASK ${SLOT} 127.0.0.1:${target.port}\r\n`;
    await target.node.stop();
    const { error } = await settled(stage, stage.engine.remove('k', PATIENCE_MS));
    assert.equal(error?.code, 'NOT_CONNECTED');
    assert.deepEqual(source.asked, ['EVAL remove k']);
  });
});

test('a circuit breaker closes again even if its probe needs a tag on the same node', async () => {
  await withRedisCluster(async (stage) => {
    const { engine, passes, told } = stage;
    const owner = stage.nodes[1];
    const read = () => settled(stage, engine.read('a', 'lease', PATIENCE_MS, returnAnswer));
    await read();
    owner.node.hangs = true;
    const failing = Array.from({ length: circuitDefaults.maxFailuresInRow }, read);
    const errors = (await Promise.all(failing)).filter(({ error }) => error !== undefined);
    assert.equal(errors.length, failing.length);

    const header = writeTagHeader([{ tag: '{a}tag', generation: 'g', expiries: 0 }]);
    owner.answer = (words) =>
      words[0] === 'GET' || words.includes('gone') ? array('miss') : `-TAGGED ${header}\r\n`;
    told.length = 0;
    owner.node.hangs = false;
    await passes(() => told.some((line) => line.startsWith('reachable')), 'the node is back');
    for (let i = 0; i < 2; i++) assert.equal((await read()).value?.status, 'miss');
    assert.ok(owner.asked.includes('GET {a}tag'));
  });
});

test('a MOVED is followed at once, also to an unknown node, and the slot map is read again', async () => {
  await withRedisCluster(async (stage) => {
    const { nodes, read, engine, agree, passes } = stage;
    const [source, , , target] = nodes;
    // An empty host stands for the host of the node that replies.
    source.answer = () => `-MOVED ${SLOT} :${target.port}\r\n`;
    target.answer = () => HIT;
    assert.equal((await read('k')).value, 'v');
    agree(MOVED);
    assert.equal((await read('k')).value, 'v');
    await passes(
      () => engine.cluster.placeOf('k')?.primary === `127.0.0.1:${target.port}`,
      'the map is read',
    );
    source.asked.length = 0;
    assert.equal((await read('k')).value, 'v');
    assert.deepEqual(source.asked, []);
    assert.ok(!target.asked.includes('ASKING'));
  });
});

test('the slot map of a node that lags behind is ignored until no node confirms the known one', async () => {
  await withRedisCluster(async ({ nodes, engine, agree, passes }) => {
    const primary = () => engine.cluster.placeOf('k')?.primary;
    agree(MOVED);
    await passes(() => primary() === `127.0.0.1:${nodes[3].port}`, 'the new map is known');
    const [, laggard] = nodes;
    laggard.owners = FIRST;
    const reads = laggard.mapReads;
    await passes(() => laggard.mapReads > reads + 1, 'it is asked');
    assert.equal(primary(), `127.0.0.1:${nodes[3].port}`);
    // The cluster has been created again.
    agree(FIRST);
    await passes(() => primary() === `127.0.0.1:${nodes[0].port}`, 'the other map is accepted');
  });
});

test('calls that are temporarily refused are retried within their deadline', async () => {
  for (const refusal of ['TRYAGAIN', 'CLUSTERDOWN', 'LOADING', 'READONLY', 'MASTERDOWN']) {
    await withRedisCluster(async (stage) => {
      const { nodes, engine, read, time } = stage;
      let refusals = 2;
      nodes[0].answer = ([, name]) => {
        if (refusals-- > 0) return `-${refusal} not now\r\n`;
        return name === 'read' ? HIT : ':1\r\n';
      };
      const first = await settled(stage, engine.read('k', 'lease', PATIENCE_MS, returnAnswer));
      assert.equal(first.value?.value, 'v', first.error?.message);
      refusals = 2;
      assert.equal((await settled(stage, engine.remove('k', PATIENCE_MS))).value, true);
      refusals = Number.POSITIVE_INFINITY;
      const startMs = time.now();
      const { error } = await settled(stage, read('k'));
      assert.equal(error?.retryable, true);
      assert.ok(time.now() - startMs < 400, `${time.now() - startMs} ms`);
    });
  }
});

test('a call that a server refuses for lack of memory is not retried', async () => {
  await withRedisCluster(async ({ nodes, engine }) => {
    nodes[0].answer = () => '-OOM command not allowed\r\n';
    assert.equal(((await outcome(engine.remove('k', 1_000))).error as ReplyFailure).replyCode, 'OOM');
    assert.equal(nodes[0].asked.length, 1);
  });
});

test('reads from a replica use a separate connection, get no load lease, and are marked as possibly stale', async () => {
  await withRedisCluster(
    async ({ nodes: [primary, , replica], read }) => {
      primary.answer = () => array('load', 'token', 5_000);
      replica.answer = ([, , , mode]) => (mode === 'look' ? HIT : '-ERR a replica was asked for a lease\r\n');
      const answers = await Promise.all(Array.from({ length: 40 }, () => read('k')));
      const hits = answers.filter(({ status }) => status === 'hit');
      assert.ok(hits.length > 5 && hits.length < 35, `${hits.length} of 40 were read from the replica`);
      assert.ok(hits.every(({ staleMs }) => staleMs === Number.POSITIVE_INFINITY));
      assert.equal(replica.asked[0], 'READONLY');
      assert.ok(!primary.asked.includes('READONLY'));
      // If the replica has no value, the primary is asked.
      replica.answer = () => array('miss');
      for (let i = 0; i < 20; i++) assert.equal((await read('k')).status, 'load');
    },
    { reads: 'any' },
  );
});

test('replicas are read only if the options say so, even if the primary is dead', async () => {
  await withRedisCluster(async ({ nodes: [primary, , replica], read }) => {
    replica.answer = () => HIT;
    await primary.node.stop();
    assert.ok((await outcome(read('k'))).error);
    assert.deepEqual(replica.asked, []);
  });
});

test('a load lease follows its key, also to the successor of its primary', async () => {
  await withRedisCluster(async ({ nodes, read, engine, agree, passes }) => {
    nodes[0].answer = () => array('load', 'token', 5_000);
    const { token = '' } = await read('k');
    agree([{ first: 0, last: 8191, primary: 2, epoch: 3 }, FIRST[1]]);
    await passes(() => engine.cluster.placeOf('k')?.epoch === 3, 'the map is read');
    nodes[2].answer = () => ':1\r\n';
    const payload = { data: '1', ttlMs: 1_000, freshMs: 1_000, loadMs: 0, isAbsent: false };
    assert.equal(await engine.fill('k', token, payload, 1_000), true);
    assert.equal(nodes[2].asked.at(-1), 'EVAL fill k');
  });
});

test('after a failover, the load lease of a recent fill is released at the new primary', async () => {
  await withRedisCluster(async ({ nodes, read, engine, agree, passes }) => {
    nodes[0].answer = ([, name]) => (name === 'read' ? array('load', 'token', 5_000) : ':1\r\n');
    nodes[2].answer = () => ':1\r\n';
    const { token = '' } = await read('k');
    const payload = { data: '1', ttlMs: 1_000, freshMs: 1_000, loadMs: 0, isAbsent: false };
    assert.equal(await engine.fill('k', token, payload, PATIENCE_MS), true);
    agree([{ first: 0, last: 8191, primary: 2, epoch: 3 }, FIRST[1]]);
    await passes(() => nodes[2].asked.includes('EVAL fail k'), 'the lease is given back');
  });
});

test('the near cache drops the values of a primary when it is replaced, and when it loses slots', async () => {
  for (const [next, former] of [
    [[{ first: 0, last: 8191, primary: 2, epoch: 3 }, FIRST[1]], 'the primary is replaced'],
    [
      [
        { ...FIRST[0], last: 99 },
        { first: 100, last: 16_383, primary: 1, epoch: 3 },
      ],
      'slots leave it',
    ],
  ] as const) {
    await withRedisCluster(
      async ({ engine, told, agree, passes }) => {
        const number = engine.nodeOf('k');
        told.length = 0;
        agree(next);
        await passes(() => told.includes(`untrusted ${number}`), former);
        assert.ok(told.includes('reachable 0'), 'who waits is woken');
      },
      { tracks: true },
    );
  }
});

/** Returns the replies with which a node that has these keys answers `clear`. */
function holds(keys: string[]): (words: readonly string[]) => string {
  return ([command, , key]) => {
    if (command === 'SCAN') {
      const list = keys.map((one) => `$${one.length}\r\n${one}\r\n`).join('');
      return `*2\r\n$1\r\n0\r\n*${keys.length}\r\n${list}`;
    }
    const at = keys.indexOf(key);
    if (at >= 0) keys.splice(at, 1);
    return at >= 0 ? ':1\r\n' : ':0\r\n';
  };
}

test('clear deletes at all primaries, and scans again if keys may have moved', async () => {
  await withRedisCluster(async ({ nodes, engine }) => {
    const scans = () => nodes.map(({ asked }) => asked.filter((one) => one === 'SCAN').length);
    // 'a:2' belongs to the first node, 'a:1' to the second.
    nodes[0].answer = holds(['a:2']);
    nodes[1].answer = holds(['a:1']);
    assert.equal(await engine.clear('a:', 1_000), 2);
    assert.deepEqual(scans(), [1, 1, 0, 0]);
    nodes[0].moving = `[${SLOT}->-id-1]`;
    nodes[0].answer = holds(['a:2']);
    assert.equal(await engine.clear('a:', 1_000), 1);
    assert.deepEqual(scans(), [3, 3, 0, 0]);
  });
});

test('clear reaches a new primary that has received keys, but is not in the topology yet', async () => {
  // Only a scan of the new primary finds the key under the first prefix. The second one is deleted before any scan.
  for (const prefix of ['a:', 'a:2']) {
    await withRedisCluster(async ({ nodes, engine }) => {
      // The fourth node owns no slots, and 'a:2' has already migrated to it from the first node.
      const migrated = ['a:2'];
      const slot = slotOf('a:2');
      const empty = holds([]);
      nodes[0].moving = `[${slot}->-id-3]`;
      nodes[0].answer = (words) =>
        words[2] === 'a:2' ? `-ASK ${slot} 127.0.0.1:${nodes[3].port}\r\n` : empty(words);
      nodes[1].answer = empty;
      nodes[3].answer = holds(migrated);
      assert.equal(await engine.clear(prefix, 1_000), 1);
      assert.deepEqual(migrated, []);
    });
  }
});

test('clear fails at a node that has become a replica, because a replica may lack keys', async () => {
  await withRedisCluster(async ({ nodes, engine }) => {
    for (const node of nodes) node.answer = holds([]);
    nodes[0].owners = [{ first: 0, last: 8191, primary: 2, replicas: [0], epoch: 3 }, FIRST[1]];
    const { error } = await outcome(engine.clear('a:', 1_000));
    assert.deepEqual([error?.code, error?.retryable], ['NODE_DOWN', true]);
  });
});

test('the error for a node without a cluster says how to form one', async () => {
  await withRedisCluster(async ({ nodes: [, , , node], engine }) => {
    node.owners = [];
    const connection = new Connection({ port: node.port });
    await connection.ready();
    const asked = { number: undefined, host: '127.0.0.1', caller: connection };
    const read = new RedisTopologyReader({ readsReplicas: false }).read(asked, {
      known: undefined,
      expectsNewer: true,
      acceptsAny: false,
    });
    await assert.rejects(read, /redis-cli --cluster create/);
    connection.close();
    assert.equal(engine.description.startsWith('a redis cluster of 2 shards at '), true);
  });
});

test('the error for a slot without a node says how to repair the cluster', async () => {
  await withRedisCluster(async ({ engine, agree, passes, read }) => {
    agree([{ ...FIRST[0], first: 0, last: 0, epoch: 9 }]);
    await passes(
      () => engine.cluster.stats()?.shards === 1,
      'the engine has learnt that most slots are gone',
    );
    await assert.rejects(read('k'), {
      code: 'NODE_DOWN',
      message:
        /^Slot 7629 is not assigned to any node in a redis cluster of 1 shards at .*redis-cli --cluster check/,
    });
  });
});

test('a connection that a redirection has opened is dropped if the topology then lists another node there', async () => {
  await withRedisCluster(async (stage) => {
    const { nodes, read, agree, passes, told } = stage;
    const [source, other, , target] = nodes;
    source.answer = () => `-MOVED ${SLOT} :${target.port}\r\n`;
    target.answer = () => HIT;
    target.answersAs = other;
    assert.equal((await read('k')).value, 'v');
    agree(MOVED);
    await passes(() => told.some((event) => event.startsWith('unreachable')), 'the connection is dropped');
    const { error } = await lateOutcome(stage, stage.engine.remove('k', PATIENCE_MS));
    assert.match(String(error), /is the node id-1, but the cluster lists the node id-3 there/);
  });
});

test('clear fails if the address of a new primary, which is not in the topology yet, leads to another node', async () => {
  await withRedisCluster(async (stage) => {
    const { nodes, engine } = stage;
    for (const node of nodes) node.answer = holds([]);
    nodes[0].moving = `[${SLOT}->-id-3]`;
    nodes[3].answersAs = nodes[1];
    const { error } = await lateOutcome(stage, engine.clear('a:', 1_000));
    assert.match(String(error), /is the node id-1, but the cluster lists the node id-3 there/);
  });
});

/** The slots of the first node belong to an empty node. CLUSTER INFO is the same as for `FIRST`. */
const takenOverBy = (primary: number): Owner[] => [{ ...FIRST[0], primary, epoch: 0 }, FIRST[1]];

test('an empty node that replaces a primary at the same address is accepted', async () => {
  await withRedisCluster(async (stage) => {
    const { nodes, engine, agree, passes } = stage;
    nodes[0].answer = () => ':1\r\n';
    nodes[0].replace();
    agree(takenOverBy(0));
    await passes(() => engine.cluster.placeOf('k')?.epoch === 0, 'the map is accepted');
    await passes(() => engine.cluster.stats()?.away.length === 0, 'the node is accepted');
    assert.equal((await settled(stage, engine.remove('k', PATIENCE_MS))).value, true);
  });
});

test('a map with a lower epoch is accepted if all nodes report it, even if CLUSTER INFO has not changed', async () => {
  await withRedisCluster(async ({ nodes, engine, agree, passes }) => {
    await nodes[0].node.stop();
    agree(takenOverBy(3));
    await passes(
      () => engine.cluster.placeOf('k')?.primary === `127.0.0.1:${nodes[3].port}`,
      'it is accepted',
    );
  });
});

test('clear fails while the topology has unassigned slots, because they may have an owner by now', async () => {
  await withRedisCluster(async (stage) => {
    const { nodes, engine, agree, passes } = stage;
    for (const node of nodes) node.answer = holds([]);
    agree([FIRST[1]]);
    await passes(() => engine.cluster.placeOf('k') === undefined, 'the map is accepted');
    agree(FIRST);
    const { error } = await outcome(engine.clear('a:', 1_000));
    assert.deepEqual([error?.code, error?.retryable], ['NODE_DOWN', true]);
    await passes(() => engine.cluster.placeOf('k') !== undefined, 'the slots have an owner again');
    assert.equal((await settled(stage, engine.clear('a:', PATIENCE_MS))).value, 0);
  });
});

test('clear reaches a new primary that has been replaced before the topology lists it', async () => {
  await withRedisCluster(async (stage) => {
    const { nodes, engine, passes } = stage;
    const [source, , , target] = nodes;
    for (const node of nodes) node.answer = holds([]);
    source.moving = `[${SLOT}->-${target.id}]`;
    assert.equal((await settled(stage, engine.clear('a:', PATIENCE_MS))).value, 0);
    target.replace();
    source.moving = `[${SLOT}->-${target.id}]`;
    await passes(() => engine.cluster.stats()?.away.length === 1, 'the connection is lost');
    // This call learns the new id, but may fail because the client has not reconnected yet.
    await settled(stage, engine.clear('b:', PATIENCE_MS));
    await passes(() => engine.cluster.stats()?.away.length === 0, 'the node is accepted');
    target.asked.length = 0;
    assert.equal((await settled(stage, engine.clear('a:', PATIENCE_MS))).value, 0);
    assert.deepEqual(target.asked, ['SCAN']);
  });
});
