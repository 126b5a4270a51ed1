/** The servers on which the model test runs, and how it disturbs them. */

import { fileURLToPath } from 'node:url';
import { CacheMemory, type CacheOptions, createCache, type ExistingClient } from '#layers/client';
import type { EvictionPolicy } from '#layers/store';
import { startTestCluster } from '#layers/testing';
import { redisPolicyNames } from '#src/server/config/policy-names.js';
import type { MakeClient, TestClient } from '../conformance/existing-clients.js';
import { RawConnection } from '../harness/connection.js';
import { eventually, succeeds } from '../harness/eventually.js';
import { PATIENT } from '../harness/patient-connection.js';
import { RedisCluster } from '../harness/redis-cluster.js';
import { startServerlessProxy } from '../harness/serverless-proxy.js';
import { startNuthatch, startRedis, type TestServer } from '../harness/servers.js';
import { LONG_WRITE_LEASE_MS } from '../harness/write-lease.js';
import { CACHES } from './options.js';
import type { Resizer } from './resizing-engine.js';

const MIB = 2 ** 20;
/** No engine accepts a value of this size. */
export const OVERSIZED_BYTES = 1.25 * MIB;
const NODE_BYTES = 16 * MIB;
const ACL_FILE = fileURLToPath(new URL('../../../test/model/users.acl', import.meta.url));
export const CLUSTER_NODES = {
  writeLeaseMs: LONG_WRITE_LEASE_MS,
  maxMemoryBytes: NODE_BYTES,
  node: { maxBulkBytes: MIB, aclFile: ACL_FILE },
};
export const KEY_PREFIX = 'client:';

export interface ModelEngine {
  /** True for Redis and Valkey. docs/reference/limits.md lists the differences that the model allows for. */
  readonly isRedis: boolean;
  /** A Redis Cluster keeps values with tags out of the working set. */
  readonly isRedisCluster?: boolean;
  readonly usesExistingClient: boolean;
  /** The ports of the servers, if the caches connect to them by themselves. */
  readonly ports: readonly number[];
  /**
   * The options that connect one of the caches. Only an existing client can have a `keyPrefix`. On an engine with
   * users, the first cache logs in as a user who may access only the keys that begin with `prefix`, and the third one
   * as a user without permission for the methods in `denied`.
   */
  storage(
    cache: number,
    hasKeyPrefix: boolean,
    prefix?: string,
  ): { options: CacheOptions; keyPrefix: string };
  /** The methods that the third cache may not use. */
  readonly denied?: readonly string[];
  /** Present only if the engine can add and remove shards. */
  readonly resizer?: Resizer;
  /** Deletes all keys. */
  reset(): Promise<void>;
  flushScripts(): Promise<void>;
  /** Runs a Lua script on a key, as another program would. Only nodes promise that all caches then see its deletes. */
  runScript?(script: string, name: string): Promise<void>;
  dropConnections(): Promise<void>;
  /**
   * Redis then refuses writes until `makeRoom` is called. The other engines evict their keys, and nodes do so
   * by `policy`, which they keep afterwards. Under `volatile-lru`, they then refuse writes too.
   * `makeRoom` gives Redis the corresponding policy,
   * because the script that deletes a tag does more under LFU.
   */
  fill(policy: EvictionPolicy): Promise<void>;
  makeRoom(): Promise<void>;
  stop(): Promise<void>;
}

const nothing = async (): Promise<void> => {};

export async function memoryEngine(): Promise<ModelEngine> {
  let memory: CacheMemory;
  return {
    isRedis: false,
    usesExistingClient: false,
    ports: [],
    storage: () => ({ options: { memory }, keyPrefix: '' }),
    reset: async () => {
      memory = new CacheMemory({ maxBytes: MIB });
    },
    flushScripts: nothing,
    dropConnections: nothing,
    fill: () => storeJunk({ memory }, MIB),
    makeRoom: nothing,
    stop: nothing,
  };
}

/** One node, or several independent ones. */
export async function nodeEngine(count = 1): Promise<ModelEngine> {
  const flags = ['--max-memory', String(NODE_BYTES), '--max-value', '1mb', '--acl-file', ACL_FILE];
  const servers = await Promise.all(Array.from({ length: count }, () => startNuthatch(flags)));
  const stop = async (): Promise<void> => void (await Promise.all(servers.map((server) => server.stop())));
  return nuthatchEngine(
    servers.map(({ port }) => port),
    stop,
  );
}

export async function clusterEngine(): Promise<ModelEngine> {
  const cluster = await startTestCluster({ ...CLUSTER_NODES, shards: 3, replicas: 0 });
  return nuthatchEngine(
    cluster.urls.map((url) => Number(new URL(url).port)),
    () => cluster.stop(),
  );
}

export function nuthatchEngine(ports: readonly number[], stop: () => Promise<void>): ModelEngine {
  const options = { nodes: ports.map(urlOf) };
  const filled: Filled[] = [];
  const makeRoom = async (): Promise<void> => {
    for (const { port, keys } of filled.splice(0)) {
      await callAll([port], 'CONFIG', 'SET', 'maxmemory', String(NODE_BYTES));
      for (const key of keys) await callAll([port], 'DEL', key);
    }
  };
  return {
    isRedis: false,
    usesExistingClient: false,
    ports,
    denied: ['deleteByTag', 'expireByTag'],
    storage(cache, _hasKeyPrefix, prefix = '') {
      const login = [`for-${prefix.replace(/\W/g, '')}:pw@`, '', 'without-tags:pw@'][cache];
      return {
        options: { nodes: options.nodes.map((url) => url.replace('//', `//${login}`)), connection: PATIENT },
        keyPrefix: '',
      };
    },
    reset: () => callAll(ports, 'FLUSHALL'),
    flushScripts: () => callAll(ports, 'SCRIPT', 'FLUSH'),
    runScript: (script, name) =>
      eventually(() => runScript(ports, script, name), 'the owner of the key runs the script'),
    dropConnections: () => callAll(ports, 'CLIENT', 'KILL', 'TYPE', 'normal'),
    async fill(policy) {
      await makeRoom();
      await callAll(ports, 'CONFIG', 'SET', 'eviction', policy);
      await storeJunk(options, ports.length * NODE_BYTES);
      if (policy === 'volatile-lru') filled.push(...(await fillWithoutTtl(ports)));
    },
    makeRoom,
    stop,
  };
}

export interface RedisEngineOptions {
  readonly program?: string;
  readonly isCluster?: boolean;
  /** Default: the caches connect by themselves. */
  readonly makeClient?: MakeClient;
  readonly hasKeyPrefix?: boolean;
  /** Connects through a proxy that refuses TIME in scripts. */
  readonly isServerless?: boolean;
  /** For a client that does not always recover from a dropped connection. */
  readonly keepsConnections?: boolean;
}

export async function redisEngine(how: RedisEngineOptions = {}): Promise<ModelEngine> {
  const { program = 'redis-server', isCluster = false, makeClient } = how;
  const args = ['--maxmemory-policy', 'noeviction', '--proto-max-bulk-len', '1mb'];
  // A failover may undo deletes on Redis, and a busy machine could cause one.
  const stable = ['--cluster-replica-no-failover', 'yes', '--cluster-require-full-coverage', 'no'];
  const cluster = isCluster ? await RedisCluster.start(program, { args: [...args, ...stable] }) : undefined;
  const server = isCluster ? undefined : ((await startRedis(args, program)) as TestServer);
  const ports = cluster?.ports.slice(0, 3) ?? [(server as TestServer).port];
  await callAll(cluster?.ports ?? [], 'CONFIG', 'SET', 'cluster-node-timeout', '60000');
  const proxy = how.isServerless ? await startServerlessProxy(ports[0]) : undefined;

  const clients = new Map<string, TestClient>();
  for (const cache of makeClient === undefined ? [] : CACHES) {
    for (const keyPrefix of how.hasKeyPrefix ? ['', KEY_PREFIX] : [''])
      clients.set(`${cache} ${keyPrefix}`, await (makeClient as MakeClient)(ports[0], keyPrefix));
  }
  let wereDropped = false;
  let policy: EvictionPolicy = 'lru';
  const limitMemory = (bytes: string, name: string): Promise<void> =>
    callAll(ports, 'CONFIG', 'SET', 'maxmemory-policy', name, 'maxmemory', bytes);
  return {
    isRedis: true,
    isRedisCluster: isCluster,
    usesExistingClient: makeClient !== undefined,
    ports: makeClient === undefined ? (cluster?.ports ?? [proxy?.port ?? ports[0]]) : [],
    storage(cache, hasKeyPrefix) {
      const keyPrefix = hasKeyPrefix && how.hasKeyPrefix ? KEY_PREFIX : '';
      const redis = clients.get(`${cache} ${keyPrefix}`)?.client;
      return {
        options: redis === undefined ? { url: urlOf(proxy?.port ?? ports[0]) } : { redis },
        keyPrefix,
      };
    },
    async reset() {
      // Existing clients outlive a sequence, so the next one waits until they have recovered.
      for (const { client } of wereDropped ? clients.values() : []) await untilConnected(client);
      wereDropped = false;
      await callAll(ports, 'FLUSHALL');
    },
    flushScripts: () => callAll(ports, 'SCRIPT', 'FLUSH'),
    async dropConnections() {
      if (how.keepsConnections) return;
      wereDropped = true;
      return callAll(ports, 'CLIENT', 'KILL', 'TYPE', 'normal');
    },
    fill(next) {
      policy = next;
      return limitMemory('1', 'noeviction');
    },
    makeRoom: () => limitMemory('0', redisPolicyNames[policy]),
    async stop() {
      for (const { end } of clients.values()) end();
      await proxy?.stop();
      await (cluster ?? server)?.stop();
    },
  };
}

/** Two independent Redis servers. */
export async function redisRingEngine(): Promise<ModelEngine> {
  const engines = await Promise.all([redisEngine(), redisEngine()]);
  const ports = engines.flatMap((engine) => engine.ports);
  const onBoth = (call: (engine: ModelEngine) => Promise<void>) => async () =>
    void (await Promise.all(engines.map(call)));
  return {
    isRedis: true,
    usesExistingClient: false,
    ports,
    storage: () => ({ options: { nodes: ports.map(urlOf) }, keyPrefix: '' }),
    reset: onBoth((engine) => engine.reset()),
    flushScripts: onBoth((engine) => engine.flushScripts()),
    dropConnections: onBoth((engine) => engine.dropConnections()),
    fill: (policy) => onBoth((engine) => engine.fill(policy))(),
    makeRoom: onBoth((engine) => engine.makeRoom()),
    stop: onBoth((engine) => engine.stop()),
  };
}

export function urlOf(port: number): string {
  return `redis://127.0.0.1:${port}`;
}

async function untilConnected(redis: ExistingClient): Promise<void> {
  const cache = createCache({ redis, prefix: 'probe:', deadline: '10s' });
  cache.on('cacheError', () => {});
  const keysOfAllShards = ['{a}', '{b}', '{c}'];
  await eventually(
    () => succeeds(Promise.all(keysOfAllShards.map((key) => cache.increment(key)))),
    'the client has reconnected',
  );
  await cache.close();
}

export async function callAll(ports: readonly number[], ...command: string[]): Promise<void> {
  const call = async (port: number): Promise<void> => {
    const connection = await RawConnection.open(port);
    const reply = await connection.call(...command);
    connection.close();
    if (String(reply).startsWith('-')) throw new Error(`${command.join(' ')} failed: ${String(reply)}`);
  };
  await Promise.all(ports.map(call));
}

/** Asks all nodes, and returns whether one has run the script. In a cluster, the others reply MOVED. */
async function runScript(ports: readonly number[], script: string, name: string): Promise<boolean> {
  const hasRun = async (port: number): Promise<boolean> => {
    const connection = await RawConnection.open(port);
    const reply = await connection.call('EVAL', script, '1', name);
    connection.close();
    return !String(reply).startsWith('-');
  };
  return (await Promise.all(ports.map(hasRun))).includes(true);
}

/** Stores more than fits, so that the other keys are evicted, and deletes it again. */
async function storeJunk(storage: CacheOptions, bytes: number): Promise<void> {
  const cache = createCache({ ...storage, prefix: 'junk:', deadline: '30s', near: false });
  const junk = 'x'.repeat(bytes / 256);
  const keys = Array.from({ length: 300 }, (_, i) => String(i));
  await cache.ready();
  for (const key of keys) await cache.set(key, junk);
  await cache.deleteMany(keys);
  await cache.close();
}

interface Filled {
  readonly port: number;
  readonly keys: readonly string[];
}

/** Gives each primary 3 MB of keys without a TTL, and then lowers its memory limit below that. */
async function fillWithoutTtl(ports: readonly number[]): Promise<Filled[]> {
  const filled: Filled[] = [];
  for (const port of ports) {
    const connection = await RawConnection.open(port);
    const keys: string[] = [];
    for (let i = 0; i < 100 && keys.length < 3; i++)
      if ((await connection.call('SETRANGE', `filler:${i}`, String(MIB - 1), 'x')) === String(MIB))
        keys.push(`filler:${i}`);
    if (keys.length > 0) {
      await connection.call('CONFIG', 'SET', 'maxmemory', '2mb');
      const isFull = async () => String(await connection.call('APPEND', keys[0], '')).startsWith('-OOM');
      await eventually(isFull, 'the node refuses writes');
      filled.push({ port, keys });
    }
    connection.close();
  }
  if (filled.length === 0) throw new Error('No node has been filled.');
  return filled;
}
