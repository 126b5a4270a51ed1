/** Scripts on a node of a cluster. `bar` and `b` are in different slots of its shard, and `foo` belongs to another one. */
import assert from 'node:assert/strict';
import { test } from 'vitest';
import { type MemberNode, OK, r, withMember } from '../cluster/cluster-member.testkit.js';
import { MAX_EVENT_MS } from '../dispatch/time-limit.js';
import { eventually, resp3, type TestClient } from '../test-client.testkit.js';

const GET = "return(redis.call('GET',ARGV[1]))";
const NO_WRITES = `#!lua flags=no-writes\n${GET}`;

/** The time limit cannot end a script on a busy machine, because this clock stands still. */
function withShard(
  options: Parameters<typeof withMember>[0],
  body: (client: TestClient, node: MemberNode) => Promise<void>,
): Promise<void> {
  const clock = { wallMs: () => 1_700_000_000_000, monotonicMs: () => 10_000 };
  return withMember({ clock, ...options }, async (node) => body(await node.connect(), node));
}

async function assertWaits({ inside }: MemberNode, client: TestClient, ...request: string[]): Promise<void> {
  client.send(...request);
  await eventually(() => inside.acks.held.sessionCount === 1, `the reply to ${request.join(' ')} waits`);
}

async function errorOf(client: TestClient, ...request: string[]): Promise<string> {
  return JSON.stringify(await client.ask(...request));
}

test('the reply waits for the replicas, even if it is an error or the script has written nothing', () =>
  withShard({}, async (client, node) => {
    node.member.confirmedUpTo = 0;
    for (const [script, reply] of [
      ["return redis.call('SET', 'bar', 'v', 'NX')", OK],
      ["redis.call('SET', 'bar', 'w') return {err = 'LATE error'}", '-LATE error\r\n'],
      ['return 1', ':1\r\n'],
    ]) {
      await assertWaits(node, client, 'EVAL', script, '1', 'bar');
      node.member.confirm();
      await client.expect(reply);
    }
    await client.exchange('MULTI', OK);
    await client.exchange('EVAL return(1) 1 bar', '+QUEUED\r\n');
    await assertWaits(node, client, 'EXEC');
    node.member.loseLease();
    assert.match(JSON.stringify(await client.reply()), /UNCERTAIN/);
  }));

test('a read-only script and a missing script are answered at once', () =>
  withShard({}, async (client, node) => {
    node.member.confirmedUpTo = 0;
    await client.exchange('SET bar v', OK);
    assert.equal(await client.ask('EVAL_RO', GET, '0', 'bar'), 'v');
    assert.equal(await client.ask('EVAL', NO_WRITES, '0', 'bar'), 'v');
    assert.match(await errorOf(client, 'EVALSHA', '0'.repeat(40), '0'), /NOSCRIPT/);
  }));

test('the reply waits for the near caches of the keys that the script has used, declared or not', () =>
  withShard({}, async (client, node) => {
    const [holder, other] = [await node.connect(), await node.connect()];
    await resp3(holder);
    await client.exchange('SET b v', OK);
    await holder.exchange('CLIENT TRACKING ON', OK);
    await holder.exchange('LEASE.PUSHES 0', ':0\r\n');
    await holder.exchange('GET b', '$1\r\nv\r\n');
    await assertWaits(node, other, 'EVAL', "return redis.call('DEL', 'b')", '1', 'bar');
    await client.exchange(`EVAL ${GET} 1 b bar`, '$-1\r\n');
    client.send('EVAL', GET, '1', 'bar', 'b');
    await eventually(
      () => node.inside.acks.held.sessionCount === 2,
      'a script that finds the key missing waits too',
    );
    holder.send('LEASE.PUSHES', '1');
    await other.expect(':1\r\n');
    await client.expect('$-1\r\n');
  }));

test('declared keys route the script, and it may use any key of its shard', () =>
  withShard({}, async (client) => {
    assert.match(await errorOf(client, 'EVAL', 'return 1', '1', 'foo'), /MOVED/);
    assert.match(await errorOf(client, 'EVAL', 'return 1', '2', 'bar', 'b'), /CROSSSLOT/);
    await client.exchange("EVAL return(redis.call('MSET','bar',1,'b',2)) 0", OK);
    assert.match(await errorOf(client, 'EVAL', GET, '1', 'bar', 'foo'), /non local key/);
    assert.match(await errorOf(client, 'EVAL', '#!lua flags=no-cluster\nreturn 1', '0'), /no-cluster/);
  }));

test('a script cannot invalidate a tag, because other shards may have values with it', () =>
  withShard({}, async (client) => {
    await client.exchange('LEASE.FILL bar * v TAGS 1 red', ':1\r\n');
    for (const command of ['LEASE.DELTAG', 'LEASE.EXPIRETAG']) {
      const error = await errorOf(client, 'EVAL', `return redis.call('${command}', 'red')`, '1', 'bar');
      assert.ok(error.includes(`ERR A script cannot run ${command} in a cluster of 2 shards`), error);
    }
    assert.equal(await client.ask('GET', 'bar'), 'v');
  }));

test('a replica runs only read-only scripts, for clients that have sent READONLY', () =>
  withShard({ self: r }, async (client) => {
    assert.match(await errorOf(client, 'EVAL_RO', GET, '0', 'bar'), /non local key/);
    await client.exchange('READONLY', OK);
    const sha = (await client.ask('SCRIPT', 'LOAD', NO_WRITES)) as string;
    for (const start of [`EVAL_RO ${GET}`, `EVALSHA ${sha}`])
      await client.exchange(`${start} 1 bar bar`, '$-1\r\n');
    assert.match(await errorOf(client, 'EVAL', GET, '1', 'bar', 'bar'), /MOVED/);
    assert.match(await errorOf(client, 'EVAL', GET, '0', 'bar'), /READONLY/);
  }));

test('the time limit is a third of the write lease, and the error names what has set it', () => {
  let nowMs = 0;
  return withShard(
    { clock: { wallMs: () => 1_700_000_000_000, monotonicMs: () => (nowMs += 10) } },
    async (client) => {
      const stop = (): Promise<string> => errorOf(client, 'EVAL', 'while true do end', '0');
      const error = await stop();
      assert.match(error, /more than 500 ms, which is the most that the write lease .*--write-lease/);
      assert.doesNotMatch(error, /script-time-limit/);
      await client.exchange('CONFIG SET script-time-limit 100', OK);
      assert.match(await stop(), /more than 100 ms.*raise script-time-limit/);
    },
  );
});

test('a script that outlives the write lease in a pause runs to its end, and is not acknowledged', () => {
  let nowMs = 10_000;
  let onReading = (): void => {};
  const monotonicMs = (): number => {
    onReading();
    return nowMs;
  };
  return withShard({ clock: { wallMs: () => 1_700_000_000_000, monotonicMs } }, async (client, node) => {
    onReading = () => {
      if (node.inside.keyCount === 0) return;
      onReading = () => {};
      nowMs += 2000;
      node.member.hasLease = false;
    };
    const script = "redis.call('INCR', 'bar') redis.call('PEXPIRE', 'bar', 5000)";
    assert.match(await errorOf(client, 'EVAL', script, '1', 'bar'), /UNCERTAIN/);
    assert.equal(await client.ask('PTTL', 'bar'), 5000);
  });
});

test('on a starved CPU, an endless script is stopped before the node counts as hung, but a short one is not', () => {
  let [nowMs, cpuMs, stepMs] = [0, 0, 100];
  const monotonicMs = (): number => {
    cpuMs++;
    return (nowMs += stepMs);
  };
  const clock = { wallMs: () => 1_700_000_000_000, monotonicMs, cpuMs: () => cpuMs };
  return withShard({ clock }, async (client) => {
    const startMs = nowMs;
    assert.match(await errorOf(client, 'EVAL', 'while true do end', '0'), /blocked the node.*more CPU/);
    assert.ok(nowMs - startMs < MAX_EVENT_MS);
    stepMs = MAX_EVENT_MS;
    assert.equal(await client.ask('EVAL_RO', "redis.call('PING') return redis.call('PING')", '0'), 'PONG');
  });
});
