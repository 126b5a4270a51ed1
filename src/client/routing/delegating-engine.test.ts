import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Random } from '../../base/index.js';
import { type Engine, markStale } from '../drivers/engine.js';
import { notingHost } from '../drivers/engine-host.testkit.js';
import { CacheMemory } from '../drivers/memory/cache-memory.js';
import { MemoryDriver } from '../drivers/memory/memory-driver.js';
import { hostTime } from '../time.js';
import { jsonSerializer } from '../values/serializer.js';
import { ServerNode } from './server-node.js';

test('an engine that has only the earlier name of markStale is called by that name', async () => {
  const options = { serializer: jsonSerializer, leaseMs: 5_000, tracks: false };
  const asked: string[] = [];
  const make = (): Engine => {
    const engine = new MemoryDriver(new CacheMemory({ maxBytes: 2 ** 20 }), options, notingHost([]));
    const soften = async (key: string): Promise<boolean> => asked.push(key) > 0;
    return Object.assign(engine, { markStale: undefined, soften });
  };
  const engine = new ServerNode(make, notingHost([]), { time: hostTime, random: new Random(1) });
  assert.equal(await engine.markStale('a', 1_000), true);
  assert.equal(await engine.soften('b', 1_000), true);
  assert.deepEqual(asked, ['a', 'b']);
  engine.close();
});

test('a subclass that overrides only the earlier name of markStale is called, too', async () => {
  const asked: string[] = [];
  class Logged extends MemoryDriver {
    override async soften(key: string): Promise<boolean> {
      asked.push(key);
      return true;
    }
  }
  const options = { serializer: jsonSerializer, leaseMs: 5_000, tracks: false };
  const make = (): Engine => new Logged(new CacheMemory({ maxBytes: 2 ** 20 }), options, notingHost([]));
  const engine = new ServerNode(make, notingHost([]), { time: hostTime, random: new Random(1) });
  assert.equal(await markStale(engine, 'a', 1_000), true);
  assert.deepEqual(asked, ['a']);
  engine.close();
});
