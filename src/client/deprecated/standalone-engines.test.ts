import assert from 'node:assert/strict';
import { test } from 'vitest';
import { Random } from '../../base/index.js';
import { eventually, FakeServer, ManualTime } from '../../engines/connection/fake-server.testkit.js';
import { array, FakeCluster } from '../../engines/routing/cluster/fake-cluster.testkit.js';
import {
  CacheMemory,
  ClusterEngine,
  DetectEngine,
  type Engine,
  type EngineHost,
  type EngineOptions,
  hostTime,
  jsonSerializer,
  MemoryEngine,
  plainReading,
  RoutedEngine,
} from '../index.js';
import { toExportedOptions, toInternalOptions } from './engine-adapters.js';

const options = { serializer: jsonSerializer, leaseMs: 5_000, tracks: false };
const ignore = (): void => {};
const host: EngineHost = {
  woken: ignore,
  invalidated: ignore,
  unsound: ignore,
  sound: ignore,
  drawTicket: () => 0,
  reachable: ignore,
};
const memory = (): CacheMemory => new CacheMemory({ maxBytes: 2 ** 20 });

function ringOf(make: (host: EngineHost) => Engine, Ring = RoutedEngine): RoutedEngine {
  const nodes = [{ id: 'only' }];
  return new Ring(
    { nodes, make: (_id, _node, inner) => make(inner), time: hostTime, random: new Random(1) },
    host,
  );
}

test('a subclass that overrides only soften gets the calls of both soften and markStale', async () => {
  const keys: string[] = [];
  class Logged extends MemoryEngine {
    override async soften(key: string): Promise<boolean> {
      keys.push(key);
      return true;
    }
  }
  const engine = ringOf((inner) => new Logged(memory(), options, inner));
  assert.equal(await engine.markStale('a', 1_000), true);
  assert.equal(await engine.soften('b', 1_000), true);
  assert.deepEqual(keys, ['a', 'b']);
  engine.close();
});

test('a subclass of RoutedEngine can intercept calls by overriding pass', async () => {
  const keys: string[] = [];
  class Logged extends RoutedEngine {
    protected override pass<T>(
      key: string,
      ms: number,
      call: (engine: Engine, ms: number) => Promise<T>,
    ): Promise<T> {
      return super.pass(key, ms, (node, left) => {
        keys.push(`${key} at ${node.description}`);
        return call(node, left);
      });
    }
  }
  const engine = ringOf((inner) => new MemoryEngine(memory(), options, inner), Logged);
  assert.equal(await engine.increment('a', 2, 60_000, 1_000), 2);
  assert.equal(await engine.clear('a', 1_000), 1);
  assert.deepEqual(keys, ['a at 1048576 bytes of memory in this process']);
  engine.close();
});

test('tracks and isKeptNear reach a driver, and the engines that an application makes', async () => {
  const shared = memory();
  const reported: string[] = [];
  const isKeptNear = (): boolean => true;
  const engines = Object.entries({
    off: options,
    all: { ...options, tracks: true },
    hot: { ...options, tracks: true, isKeptNear },
    exact: { ...options, isKeptNear },
  }).map(([name, given]) => {
    const { tracks, isKeptNear } = toExportedOptions(toInternalOptions<EngineOptions>(given));
    assert.deepEqual({ ...options, tracks, isKeptNear }, { isKeptNear: undefined, ...given });
    return new MemoryEngine(shared, given, { ...host, invalidated: () => reported.push(name) });
  });
  const writer = new MemoryEngine(shared, options, host);
  await writer.increment('k', 1, 60_000);
  for (const engine of engines) await engine.read('k', 'look', 1_000, plainReading);
  await writer.remove('k');
  assert.deepEqual(reported, ['all', 'hot']);
  for (const engine of [writer, ...engines]) engine.close();
});

test('an engine may lack markStale, tags and counters', async () => {
  const lacking = {
    markStale: undefined,
    invalidateTag: undefined,
    increment: undefined,
    soften: async () => true,
  };
  const engine = ringOf((inner) => Object.assign(new MemoryEngine(memory(), options, inner), lacking));
  assert.equal(await engine.markStale('a', 1_000), true);
  await assert.rejects(engine.invalidateTag('tag', 'delete', 1_000), {
    code: 'UNSUPPORTED_SERVER',
    message: /tags/,
  });
  await assert.rejects(engine.increment('a', 1, 1_000, 1_000), {
    code: 'UNSUPPORTED_SERVER',
    message: /counters/,
  });
  engine.close();
});

test('the first read of a ClusterEngine waits for the topology', async () => {
  const cluster = await FakeCluster.start(2);
  cluster.agree(cluster.first());
  for (const node of cluster.nodes) node.answer = () => array('hit', '"v"', 1_000, 0);
  const seeds = [{ port: cluster.nodes[0].port }];
  const engine = new ClusterEngine(
    { ...options, seeds, reads: 'primary', time: hostTime, random: new Random(1) },
    host,
  );
  try {
    assert.equal((await engine.read('k', 'lease', 30_000, plainReading)).value, 'v');
    assert.equal(engine.cluster.stats()?.clusterId, 'fake');
  } finally {
    engine.close();
    await cluster.stop();
  }
});

test('a DetectEngine tells its host which engine to call, also after another server has taken the address', async () => {
  const server = await FakeServer.start();
  const answerInfo = async (fields: string): Promise<void> => {
    const peer = await server.peer();
    await peer.greet();
    assert.deepEqual(await peer.request(), ['INFO', 'server']);
    peer.write(`$${fields.length}\r\n${fields}\r\n`);
  };
  const redirections: Engine[] = [];
  const versions: string[] = [];
  const hosts: EngineHost[] = [];
  const engine = new DetectEngine(
    { port: server.port, time: new ManualTime() },
    options,
    { ...host, redirected: (callee) => redirections.push(callee) },
    {
      found: (_node, { version }) => versions.push(version),
      redis: (_server, all, inner) => {
        hosts.push(inner);
        return new MemoryEngine(memory(), all, inner);
      },
    },
  );
  try {
    await answerInfo('redis_version:7.4.0');
    await engine.ready();
    const [first] = redirections.splice(0);
    await first.put('k', { data: '1', ttlMs: 60_000, freshMs: 60_000, loadMs: 0, isAbsent: false }, 1_000);
    assert.equal((await engine.read('k', 'look', 1_000, plainReading)).value, 1);
    // The second report of a connection is a reconnect, after which the server is asked again.
    hosts[0].reachable(undefined, 0);
    hosts[0].reachable(undefined, 0);
    await answerInfo('valkey_version:8.1.0');
    await eventually(() => redirections.length === 2, 'the second engine is created');
    assert.equal(redirections[0], engine, 'in between, the DetectEngine gets the calls and rejects them');
    assert.equal((await redirections[1].read('k', 'look', 1_000, plainReading)).status, 'miss');
    assert.deepEqual(versions, ['7.4.0', '8.1.0']);
  } finally {
    engine.close();
    await server.stop();
  }
});

test('an answer has the ticket that the host has drawn, also after it has passed through a router', async () => {
  const engine = ringOf((inner) => new MemoryEngine(memory(), options, { ...inner, drawTicket: () => 7 }));
  assert.equal((await engine.read('k', 'look', 1_000, plainReading)).ticket, 7);
  engine.close();
});
