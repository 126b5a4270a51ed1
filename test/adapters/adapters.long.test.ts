/** Runs the Keyv store and the NestJS module in the real frameworks. The test programs are in test/adapters/frameworks. */
import assert from 'node:assert/strict';
import { type ChildProcess, fork } from 'node:child_process';
import { on } from 'node:events';
import { mkdirSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, test, vi } from 'vitest';
import { type Cache, type CacheOptions, createCache } from '#layers/client';
import { type CacheManager, createCacheManager, createKeyvStore } from '#src/adapters/keyv/index.js';
import { missingFramework } from '../harness/framework-project.js';
import { buildRelease, missingRelease, TESTED_RELEASES } from '../harness/releases.js';
import { installed, missingRedis } from '../harness/servers.js';
import { skipFor } from '../harness/skip.js';
import { clusterEngine, type ModelEngine, nodeEngine, redisEngine } from '../model/engines.js';
import {
  checkKeyvWarnings,
  compile,
  projectFor,
  runKeyvSpec,
  runNestSpec,
  runNode,
} from './framework-specs.js';

vi.setConfig({ maxConcurrency: 2 });

describe('the adapters', { concurrent: true, ...skipFor(missingRedis() || missingFramework('keyv')) }, () => {
  const engines = new Map<string, ModelEngine>();
  const storages = (): [string, CacheOptions][] =>
    [...engines].map(([name, engine]) => [name, engine.storage(0, false).options]);

  beforeAll(async () => {
    const starts: Record<string, () => Promise<ModelEngine>> = { node: nodeEngine, cluster: clusterEngine };
    for (const program of ['redis-server', 'valkey-server'].filter(installed)) {
      starts[program] = () => redisEngine({ program });
      starts[`${program} cluster`] = () => redisEngine({ program, isCluster: true });
    }
    await Promise.all(Object.entries(starts).map(async ([name, start]) => engines.set(name, await start())));
  });
  afterAll(() => Promise.all([...engines.values()].map((engine) => engine.stop())));

  test('the Keyv store passes its tests on every engine', async (t) => {
    await runKeyvSpec(t, '.', Object.fromEntries(storages()));
  });

  test('the Keyv store warns about mistakes, and only about mistakes', (t) => checkKeyvWarnings(t, '.'));

  test('createCacheManager works without NestJS, Keyv and cache-manager', async (t) => {
    const project = projectFor(t, {});
    for (const name of ['@nestjs', 'keyv', 'cache-manager', 'reflect-metadata'])
      rmSync(join(project, 'node_modules', name));
    const program = `
      const cache = require('nuthatch').createCache({ memory: { maxBytes: '1mb' } });
      require('nuthatch/keyv').createCacheManager(cache).wrap('key', () => 'loaded').then(console.log);`;
    assert.equal(await runNode(project, ['-e', program]), 'loaded\n');
  });

  for (const release of TESTED_RELEASES) {
    test(
      `the adapters of ${release} and of this release never misread the values and Buffers of each other`,
      skipFor(missingRelease(release)),
      async (t) => {
        const { createCache: createReleased, load } = await buildRelease(release);
        const { CacheManager: Released } = await load<{ CacheManager: new (cache: Cache) => CacheManager }>(
          'adapters/nestjs/cache-manager.js',
        );
        const [[, storage]] = storages().filter(([name]) => name === 'node');
        const caches = [createReleased, createCache].map((create) =>
          create({ ...storage, prefix: `${release}:`, deadline: '10s' }),
        );
        t.onTestFinished(async () => {
          await Promise.all(caches.map((cache) => cache.close()));
        });
        const [released, current] = [new Released(caches[0]), createCacheManager(caches[1])];
        const value = { name: 'logo', bytes: Buffer.from([0, 255]) };
        await Promise.all([released.set('old', value), current.set('new', value)]);
        assert.deepEqual(await current.mget(['old', 'new']), [value, value]);
        assert.deepEqual(await released.mget(['old', 'new']), [value, undefined]);

        await Promise.all([released.wrap('old load', () => value), current.wrap('new load', () => value)]);
        await Promise.all(caches.map((cache) => cache.settled()));
        assert.deepEqual(await current.wrap('old load', () => assert.fail()), value);
        assert.deepEqual(await released.wrap('new load', () => 'reloaded'), 'reloaded');

        const releasedKeyv = await load<{ createKeyvStore: typeof createKeyvStore }>(
          'adapters/keyv/index.js',
        );
        const envelope = '{"value":":base64:AP8="}';
        for (const readThrough of [false, true]) {
          const stores = [releasedKeyv.createKeyvStore, createKeyvStore].map((create, i) =>
            create(caches[i], { readThrough }),
          );
          const keys = stores.map((_, i) => `${readThrough} ${i}`);
          await Promise.all(stores.map((store, i) => store.set(keys[i], envelope, 1_000_000)));
          for (const store of stores) assert.deepEqual(await store.getMany(keys), [envelope, envelope]);
        }
      },
    );
  }

  test('nuthatch/keyv matches the types of Keyv 5, Keyv 6 and cache-manager', async (t) => {
    await runNode(projectFor(t, { 'types.mts': 'keyv-types.mts' }), [...compile, '--noEmit', 'types.mts']);
  });

  for (const [version, workspace] of [
    [11, 'nestjs-11'],
    [12, '.'],
  ] as const) {
    test(`NestJS ${version} passes its tests in an ES module and in CommonJS`, (t) =>
      runNestSpec(t, workspace));
  }

  test('NuthatchModule rejects NestJS 10', async (t) => {
    const project = projectFor(t, {});
    const scope = join(project, 'node_modules', '@nestjs');
    rmSync(scope);
    mkdirSync(join(scope, 'common'), { recursive: true });
    writeFileSync(join(scope, 'common', 'package.json'), '{ "version": "10.4.0" }');
    const program = "require('nuthatch/nestjs').NuthatchModule.forRoot({ memory: { maxBytes: '1mb' } })";
    await assert.rejects(
      runNode(project, ['-e', program]),
      /requires @nestjs\/common 11 or newer, but version 10\.4\.0/,
    );
  });

  test('200 callers of wrap in two NestJS processes cause one load, on every engine', async (t) => {
    const cwd = projectFor(t, { 'callers.mjs': 'nestjs-callers.mjs' });
    const children: ChildProcess[] = [0, 1].map(() => fork('callers.mjs', { cwd, execArgv: [] }));
    t.onTestFinished(() => {
      children.map((child) => child.kill());
    });
    const inboxes = children.map((child) => on(child, 'message', { close: ['exit'] }));
    const receive = () => Promise.all(inboxes.map(async (inbox) => (await inbox.next()).value[0]));
    const ask = (message: object) => {
      for (const child of children) child.send(message);
      return receive();
    };
    for (const [name, storage] of storages()) {
      await receive();
      await ask(storage);
      const [first, second] = await ask({ allStarted: true });
      assert.equal(first.loads + second.loads, 1, name);
      assert.deepEqual([...first.values, ...second.values], Array(200).fill(first.values[0]), name);
    }
  });
});
