/** The rules that make the hits of the working set exact on a single server. Each test also detects a mutant. */
import assert from 'node:assert/strict';
import { setTimeout as sleep } from 'node:timers/promises';
import { describe } from 'vitest';
import { internalsOf } from '#src/client/cache.js';
import { becomesTrue, eventually } from '../harness/eventually.js';
import { startNuthatch } from '../harness/servers.js';
import {
  call,
  describeOn,
  keep,
  outcomeOfGet,
  testRule,
  urlOf,
  withoutPushes,
} from './confirmed-hits.testkit.js';

describeOn(['nuthatch', 'redis-server', 'valkey-server'], (port, program) => {
  /** The number of commands in one confirmation. */
  const commands = program === 'nuthatch' ? 1 : 2;

  testRule(
    'waitsForNothing',
    'a hit waits for its confirmation, and a write waits for no hit',
    async (scene) => {
      const { cache, wire, other } = await scene.pair(port());
      await other.set('k', 1);
      await keep(cache, 'k');
      wire.hold();
      await other.set('k', 2);
      const read = cache.get('k');
      wire.release();
      assert.equal(await read, 2);
    },
  );

  testRule(
    'sharesWrittenConfirmation',
    'a hit does not share a confirmation that has been written',
    async (scene) => {
      const { cache, wire, other } = await scene.pair(port());
      await other.set('k', 1);
      await keep(cache, 'k');
      wire.hold();
      let isServed = false;
      void cache.get('k').then(() => (isServed = true));
      await eventually(() => wire.held >= commands, 'the server has answered the confirmation');
      const replies = wire.held;
      await other.set('k', 2);
      const later = cache.get('k');
      wire.deliver(replies);
      // On a busy machine, the replies may have been those to a report of hits.
      await becomesTrue(() => isServed, { timeoutMs: 2_000 });
      wire.release();
      assert.equal(await later, 2);
    },
  );

  testRule('ignoresFlushes', 'a broken connection drops the values', async (scene) => {
    const { cache, wire, other } = await scene.pair(port());
    await other.setMany({ k: 1, later: 1 });
    await keep(cache, 'k');
    wire.proxy.cut();
    await other.set('k', 2);
    await keep(cache, 'later');
    assert.equal(await cache.get('k'), 2);
  });

  testRule('ignoresFlushes', 'FLUSHALL drops the values', async (scene) => {
    const { cache, other } = await scene.pair(port());
    await other.set('k', 1);
    await keep(cache, 'k');
    await call(port(), 'FLUSHALL');
    // A read that is still waiting when the push arrives goes to the server in any case.
    await cache.get('after the push');
    assert.equal(await cache.get('k'), undefined);
  });

  for (const method of ['deleteByTag', 'expireByTag'] as const) {
    testRule(
      'forgetsTags',
      `${method} in another process drops the values of that tag only`,
      async (scene) => {
        const { cache, other } = await scene.pair(port());
        await other.set('k', 1, { tags: [`${scene.prefix}changed`] });
        await other.set('unrelated', 1, { tags: [`${scene.prefix}unchanged`] });
        await keep(cache, 'k', 'unrelated');
        await other[method](`${scene.prefix}changed`);
        assert.equal(await cache.get('k'), undefined);
        assert.equal(await outcomeOfGet(cache, 'unrelated'), 'near');
      },
    );
  }

  testRule(
    // A Nuthatch node tracks the reads behind its probe.
    program === 'nuthatch' ? undefined : 'keepsUntrackedValues',
    'a value that was read before the probe had succeeded is kept only if it is tracked',
    async (scene) => {
      const { cache, other } = await scene.pair(port());
      await other.setMany({ k: 1, later: 1 });
      // On Redis and Valkey, tracking begins a moment after `ready()`. The working set does not see earlier reads at all.
      await eventually(async () => {
        await cache.get('k');
        return internalsOf(cache).core.near?.policy.countRead('k') === true;
      }, 'a read has started the probe');
      await keep(cache, 'later');
      await other.set('k', 2);
      assert.equal(await cache.get('k'), 2);
    },
  );

  if (program === 'nuthatch') {
    testRule('acceptsRefusals', 'a hit is refused if an invalidation has been lost', async (scene) => {
      const { cache, wire, other } = await scene.pair(port());
      await other.set('k', 1);
      await keep(cache, 'k');
      wire.rewrite = withoutPushes;
      await other.set('k', 2);
      assert.equal(await cache.get('k'), 2);
      await keep(cache, 'k');
      assert.deepEqual(scene.errors, []);
    });
    return;
  }

  testRule('keepsUntrackedValues', 'a value that the read script has returned is not kept', async (scene) => {
    const { cache, wire, other } = await scene.pair(port());
    await other.set('earlier', 1);
    await keep(cache, 'earlier');
    // GET misses and tracks the key. The write then uses up that tracking before the script finds the value.
    wire.beforeScript = () => other.set('k', 1);
    assert.equal(await cache.getOrLoad('k', () => 0), 1);
    await other.set('k', 2);
    assert.equal(await cache.get('k'), 2);
  });

  testRule('ignoresFlushes', 'SWAPDB drops the values', async (scene) => {
    const { cache, other } = await scene.pair(port());
    await other.set('k', 1);
    await keep(cache, 'k');
    await call(port(), 'SWAPDB', '0', '1');
    assert.equal(await cache.get('k'), undefined);
  });

  testRule(
    'ignoresFlushes',
    'the values are dropped when the user may no longer track keys',
    async (scene) => {
      const user = scene.prefix.slice(0, -1);
      await call(port(), 'ACL', 'SETUSER', user, 'on', '>pw', '~*', '&*', '+@all');
      const cache = await scene.open({ url: urlOf(port(), `${user}:pw@`) });
      await cache.setMany({ k: 1, later: 1 });
      await keep(cache, 'k');
      await call(port(), 'ACL', 'SETUSER', user, '-client|caching', '-client|tracking');
      assert.equal(await cache.getOrLoad('later', () => 2), 1);
      assert.equal(internalsOf(cache).core.near?.has(`${scene.prefix}k`), false);
      assert.equal(await outcomeOfGet(cache, 'k'), 'hit');
      assert.deepEqual(scene.errors, []);
    },
  );

  testRule(
    undefined,
    'a value is kept no longer than a TTL that another program has shortened',
    async (scene) => {
      const { cache, other } = await scene.pair(port());
      await other.set('k', 1);
      await keep(cache, 'k');
      // The server then notices the expiry only when the key is accessed.
      await call(port(), 'DEBUG', 'SET-ACTIVE-EXPIRE', '0');
      scene.defer(() => call(port(), 'DEBUG', 'SET-ACTIVE-EXPIRE', '1'));
      await call(port(), 'PEXPIRE', `${scene.prefix}k`, '300');
      await cache.getOrLoad('k', () => undefined);
      await sleep(301);
      assert.equal(await cache.get('k'), undefined);
    },
  );

  testRule(undefined, 'reading a missing key leaves nothing in the tracking table', async (scene) => {
    const { cache, other } = await scene.pair(port());
    await other.set('k', 1);
    await keep(cache, 'k');
    await other.delete('k');
    const trackedKeys = async () => /tracking_total_keys:\d+/.exec(String(await call(port(), 'INFO')))?.[0];
    const before = await trackedKeys();
    for (let i = 0; i < 3; i++) assert.equal(await cache.get('k'), undefined);
    assert.ok(before);
    assert.equal(await trackedKeys(), before);
  });

  testRule(undefined, 'under LFU, hits raise the counter of their key', async (scene) => {
    await call(port(), 'CONFIG', 'SET', 'maxmemory-policy', 'allkeys-lfu', 'lfu-log-factor', '0');
    scene.defer(() => call(port(), 'CONFIG', 'SET', 'maxmemory-policy', 'noeviction'));
    const { cache, other } = await scene.pair(port());
    await other.set('k', 1);
    await keep(cache, 'k');
    const counter = async () => Number(await call(port(), 'OBJECT', 'FREQ', `${scene.prefix}k`));
    const before = await counter();
    const isReported = async () => {
      await cache.getMany(Array(20).fill('k'));
      return (await counter()) > before;
    };
    await eventually(isReported, 'the key has been reported');
    assert.ok((await counter()) >= before + 15);
  });

  testRule('acceptsRefusals', 'a primary that has become a replica refuses hits', async (scene) => {
    const { cache, other } = await scene.pair(port());
    await other.set('k', 1);
    await keep(cache, 'k');
    // The new primary never answers, so the replica keeps its values and its connections.
    const { proxy } = await scene.wire(port());
    proxy.hang();
    await call(port(), 'REPLICAOF', '127.0.0.1', String(proxy.port));
    scene.defer(() => call(port(), 'REPLICAOF', 'NO', 'ONE'));
    assert.notEqual(await outcomeOfGet(cache, 'k'), 'near');
  });
});

describe('on two independent nodes', () => {
  testRule(
    'forgetsConnection',
    'a value is confirmed only by the connection that it came from',
    async (scene) => {
      const servers = await Promise.all([startNuthatch(), startNuthatch()]);
      scene.defer(() => Promise.all(servers.map((server) => server.stop())));
      const wires = await Promise.all(servers.map(({ port }) => scene.wire(port)));
      const nodesAt = (places: readonly { port: number }[]) =>
        places.map(({ port }, at) => ({ url: urlOf(port), id: `node-${at}` }));
      const cache = await scene.open({ nodes: nodesAt(wires) });
      const other = await scene.open({ nodes: nodesAt(servers), near: false });
      await other.setMany(new Map(Array.from({ length: 50 }, (_, i) => [`k${i}`, 1])));
      const names = await Promise.all(servers.map(({ port }) => call(port, 'RANDOMKEY')));
      const [first, second] = names.map((name) => String(name).slice(scene.prefix.length));
      await keep(cache, first, second);
      wires[1].hold();
      await other.set(second, 2);
      const read = cache.get(second);
      await cache.get(first);
      wires[1].release();
      assert.equal(await read, 2);
    },
  );
});
