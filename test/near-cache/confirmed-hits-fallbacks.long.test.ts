/** Where hits cannot be confirmed, a cache with default options reads from the server, and does not complain. */
import assert from 'node:assert/strict';
import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'vitest';
import type { Cache, CacheOptions, Outcome } from '#layers/client';
import { ioredisLibrary, nodeRedisLibrary } from '../conformance/existing-clients.js';
import { eventually } from '../harness/eventually.js';
import { startNuthatch } from '../harness/servers.js';
import {
  call,
  describeOn,
  outcomeOfGet,
  Scene,
  testRule,
  urlOf,
  withoutPushes,
} from './confirmed-hits.testkit.js';

/** @param prepare Returns the options that connect the cache to the server at this port. */
function assertFallsBack(port: number, prepare: (scene: Scene) => Promise<CacheOptions>): Promise<void> {
  return Scene.play(async (scene) => {
    const complaints: unknown[] = [];
    const complain = (...what: unknown[]): void => void complaints.push(what);
    process.on('warning', complain);
    scene.defer(() => process.off('warning', complain));
    const logger = { debug() {}, info() {}, warn: complain, error: complain };
    const cache = await scene.open({ ...(await prepare(scene)), logger });
    const other = await scene.open({ url: urlOf(port), near: false });
    assert.deepEqual(new Set(await readVersions(cache, other)), new Set(['hit']));
    await cache.close();
    assert.deepEqual([scene.errors, complaints], [[], []]);
  });
}

/** Reads each version of a key often enough for a confirmed hit, and returns the outcomes. */
async function readVersions(cache: Cache, other: Cache): Promise<(Outcome | undefined)[]> {
  const outcomes: (Outcome | undefined)[] = [];
  for (const version of [1, 2]) {
    await other.set('k', version);
    assert.equal(await cache.getOrLoad('k', () => 0), version);
    for (let i = 0; i < 3; i++) outcomes.push(await outcomeOfGet(cache, 'k'));
  }
  return outcomes;
}

async function asUser(scene: Scene, port: number, rule: string): Promise<CacheOptions> {
  const user = scene.prefix.slice(0, -1);
  await call(port, 'ACL', 'SETUSER', user, 'on', '>pw', '~*', '&*', '+@all', rule);
  return { url: urlOf(port, `${user}:pw@`) };
}

describeOn(['redis-server', 'valkey-server'], (port) => {
  test('the reads of these tests have confirmed hits unless something prevents it', () =>
    Scene.play(async (scene) => {
      const { cache, other } = await scene.pair(port());
      assert.ok((await readVersions(cache, other)).includes('near'));
    }));

  test('behind a proxy', () =>
    assertFallsBack(port(), async (scene) => {
      const wire = await scene.wire(port());
      // A proxy answers INFO by itself, and names no executable.
      wire.rewrite = (frame) => frame.replace('\nexecutable:', '\nproxy_name:');
      return { url: urlOf(wire.port) };
    }));

  test('on a server that accepts CLIENT TRACKING, but pushes nothing', () =>
    assertFallsBack(port(), async (scene) => {
      const wire = await scene.wire(port());
      wire.rewrite = withoutPushes;
      return { url: urlOf(wire.port) };
    }));

  for (const near of [false, undefined, 'hot', { maxBytes: '1mb' }] as const)
    for (const isAfterReconnect of [false, true])
      testRule(
        'trustsWithoutProbe',
        `no read is stale with near: ${JSON.stringify(near)} if pushes are missing ${isAfterReconnect ? 'after a reconnect' : 'from the start'}`,
        async (scene) => {
          const { cache, wire, other } = await scene.pair(port(), near === undefined ? {} : { near });
          const readOften = async (): Promise<void> => {
            await other.set('k', 1, { tags: ['t'] });
            await eventually(async () => (await cache.get('k')) === 1, 'the value can be read');
            for (let i = 0; i < 100; i++) await cache.get('k');
          };
          if (isAfterReconnect) {
            await readOften();
            const unreachable = new Promise((resolve) => cache.on('reachable', resolve));
            wire.proxy.cut();
            await unreachable;
          }
          wire.rewrite = withoutPushes;
          await readOften();
          await other.deleteByTag('t');
          assert.equal(await cache.get('k'), undefined);
          await readOften();
          await other.set('k', 2);
          assert.equal(await cache.get('k'), 2);
          const reports = scene.errors.filter((message) => message.includes('test key'));
          assert.equal(reports.length, near ? 1 : 0);
        },
      );

  test('the near cache is used once a later probe has passed', () =>
    Scene.play(async (scene) => {
      const { cache, wire, other } = await scene.pair(port(), { near: { maxBytes: '1mb' } });
      wire.rewrite = withoutPushes;
      await other.set('k', 1);
      assert.deepEqual([await outcomeOfGet(cache, 'k'), await outcomeOfGet(cache, 'k')], ['hit', 'hit']);
      wire.rewrite = (frame) => frame;
      await eventually(async () => (await outcomeOfGet(cache, 'k')) === 'near', 'the value is kept');
    }));

  for (const isPushed of [true, false])
    test(`a user who may not write ${isPushed ? 'uses near after the first push' : 'gets no near hit without pushes'}`, () =>
      Scene.play(async (scene) => {
        const wire = await scene.wire(port());
        if (!isPushed) wire.rewrite = withoutPushes;
        const { url = '' } = await asUser(scene, port(), '-@write');
        const cache = await scene.open({
          url: url.replace(/\d+$/, `${wire.port}`),
          near: { maxBytes: '1mb' },
        });
        const other = await scene.open({ url: urlOf(port()), near: false });
        assert.deepEqual((await readVersions(cache, other)).slice(0, 3), ['hit', 'hit', 'hit']);
        if (isPushed) await eventually(async () => (await outcomeOfGet(cache, 'k')) === 'near', 'it is kept');
        else assert.equal(cache.stats().nearHits, 0);
      }));

  test('without pushes, a reader notices the end of a load long before its load lease expires', () =>
    Scene.play(async (scene) => {
      const { cache, wire } = await scene.pair(port());
      const other = await scene.open({ url: urlOf(port()), lease: '1m' });
      wire.rewrite = withoutPushes;
      let value: unknown;
      await other.getOrLoad('k', async () => {
        void cache.getOrLoad('k', () => 0, { waitTimeout: '1m' }).then((read) => (value = read));
        await eventually(() => cache.stats().waits > 1, 'the reader has begun to poll');
        return 1;
      });
      await eventually(() => value === 1, 'the reader has the value');
    }));

  test('a listener of the invalidate event is told if pushes are missing', () =>
    Scene.play(async (scene) => {
      const { cache, wire, other } = await scene.pair(port());
      const keys: unknown[] = [];
      cache.on('invalidate', ({ key }) => keys.push(key));
      await eventually(() => other.set('k', 1).then(() => keys.includes('k')), 'a change is reported');
      assert.deepEqual(scene.errors, []);
      wire.rewrite = withoutPushes;
      wire.proxy.cut();
      await eventually(
        () => scene.errors.join().includes('the invalidate event will miss'),
        'it is reported',
      );
    }));

  for (const [name, { one }] of Object.entries({
    ioredis: ioredisLibrary(),
    'node-redis': nodeRedisLibrary(),
  })) {
    test(`with an existing client of ${name}`, () =>
      assertFallsBack(port(), async (scene) => {
        const { client, end } = await one(port(), '');
        scene.defer(end);
        return { redis: client };
      }));
  }

  for (const rule of ['-client|tracking', '-client|caching', '-role', '-latency', '-touch', '-@write'])
    test(`for a user with ${rule}`, () => assertFallsBack(port(), (scene) => asUser(scene, port(), rule)));

  // Without INFO, the cache warns that it cannot notice failovers, unless the application accepts that.
  test('for a user with -@dangerous', () =>
    assertFallsBack(port(), async (scene) => ({
      ...(await asUser(scene, port(), '-@dangerous')),
      keepAfterFailover: true,
    })));

  test('with latency-tracking no', () =>
    assertFallsBack(port(), async (scene) => {
      await call(port(), 'CONFIG', 'SET', 'latency-tracking', 'no');
      await call(port(), 'CONFIG', 'RESETSTAT');
      scene.defer(() => call(port(), 'CONFIG', 'SET', 'latency-tracking', 'yes'));
      return { url: urlOf(port()) };
    }));

  test('if latency-tracking has been turned off after it had counted commands', () =>
    assertFallsBack(port(), async (scene) => {
      await call(port(), 'ROLE');
      await call(port(), 'CONFIG', 'SET', 'latency-tracking', 'no');
      scene.defer(() => call(port(), 'CONFIG', 'SET', 'latency-tracking', 'yes'));
      return { url: urlOf(port()) };
    }));
});

for (const rule of ['-client|tracking', '-lease.pushes']) {
  test(`on a node, for a user with ${rule}`, async (t) => {
    const directory = await mkdtemp(join(tmpdir(), 'nuthatch-users-'));
    t.onTestFinished(() => rm(directory, { recursive: true }));
    const file = join(directory, 'users.acl');
    await writeFile(file, `user app on >pw ~* &* +@all ${rule}\n`);
    const node = await startNuthatch(['--acl-file', file]);
    t.onTestFinished(() => node.stop());
    await assertFallsBack(node.port, async () => ({ url: urlOf(node.port, 'app:pw@') }));
    await Scene.play(async (scene) => {
      const cache = await scene.open({ url: urlOf(node.port, 'app:pw@'), near: { maxBytes: '1mb' } });
      assert.deepEqual(new Set(await readVersions(cache, cache)), new Set(['hit']));
      assert.equal(scene.errors.length, 1);
      assert.match(scene.errors[0], /the near cache stays empty.*allow this user/);
    });
  });
}
