/**
 * Creates clients of other libraries as applications do, for a single server or a cluster. The newest ioredis and
 * node-redis are development dependencies. The other libraries, which only long tests use, are in bench/rivals.
 */
import { createRequire } from 'node:module';
import * as ioredis from 'ioredis';
import * as nodeRedis from 'redis';
import type { ExistingClient, GlideClient } from '#layers/client';

export interface TestClient {
  readonly client: ExistingClient;
  end(): void;
}

/** Connects to the server or cluster node at this port. Only ioredis, iovalkey and node-redis 6 support a prefix. */
export type MakeClient = (port: number, keyPrefix?: string) => TestClient | Promise<TestClient>;

export interface Library {
  readonly one: MakeClient;
  readonly cluster: MakeClient;
  /** Creates a cluster client that sends reads to replicas. */
  readonly replicas: MakeClient;
  /** Creates a client for the primary of `SENTINEL_GROUP`. It is missing if the library does not support Sentinel. */
  readonly sentinel?: MakeClient;
}

export const SENTINEL_GROUP = 'mymaster';

/** The retry delay is short, so that clients reconnect quickly after a cut. */
export const RETRY_MS = 50;

type Ioredis = Pick<typeof ioredis, 'Redis' | 'Cluster'>;
type NodeRedis = Pick<typeof nodeRedis, 'createClient' | 'createCluster'> &
  Partial<Pick<typeof nodeRedis, 'createSentinel'>>;

type NodeClientOptions = NonNullable<nodeRedis.RedisSentinelOptions['nodeClientOptions']>;

/** Before version 6.2, a client that asks Sentinels keeps connecting to a dead primary forever. */
const GIVES_UP: NodeClientOptions = {
  socket: {
    reconnectStrategy: (retries) => (retries < 5 ? RETRY_MS : new Error('the server does not answer')),
  },
};

export function ioredisLibrary({ Redis, Cluster }: Ioredis = ioredis): Library {
  const made = (client: ioredis.Redis | ioredis.Cluster): TestClient => {
    client.on('error', () => {});
    return { client, end: () => client.disconnect() };
  };
  const cluster = (port: number, scaleReads: 'master' | 'slave', keyPrefix = ''): TestClient =>
    made(
      new Cluster([{ host: '127.0.0.1', port }], {
        clusterRetryStrategy: () => RETRY_MS,
        scaleReads,
        keyPrefix,
      }),
    );
  return {
    one: (port, keyPrefix = '') => made(new Redis({ port, keyPrefix, retryStrategy: () => RETRY_MS })),
    cluster: (port, keyPrefix) => cluster(port, 'master', keyPrefix),
    replicas: (port) => cluster(port, 'slave'),
    sentinel: (port) => made(new Redis({ sentinels: [{ host: '127.0.0.1', port }], name: SENTINEL_GROUP })),
  };
}

export function nodeRedisLibrary(
  { createClient, createCluster, createSentinel }: NodeRedis = nodeRedis,
  options: { RESP?: 2 | 3; commandsQueueMaxLength?: number } = {},
  nodeClientOptions: NodeClientOptions = {},
): Library {
  const made = (client: NodeRedisAny): TestClient => {
    client.on('error', () => {});
    client.connect().catch(() => {});
    return { client, end: () => (client.destroy ?? client.disconnect)?.call(client) };
  };
  // A cluster client stays closed if its first attempt times out. Creating further clients blocks the event loop in the meantime,
  // which can exceed the default of 5 s on a busy machine.
  const socket = { host: '127.0.0.1', connectTimeout: 60_000, reconnectStrategy: () => RETRY_MS };
  const cluster = (port: number, useReplicas: boolean, keyPrefix?: string): TestClient =>
    made(
      createCluster({
        ...options,
        ...(keyPrefix && { keyPrefix }),
        rootNodes: [{ socket: { ...socket, port } }],
        defaults: { socket },
        useReplicas,
      }),
    );
  return {
    one: (port, keyPrefix) =>
      made(createClient({ ...options, ...(keyPrefix && { keyPrefix }), socket: { ...socket, port } })),
    ...(createSentinel !== undefined && {
      sentinel: (port: number) =>
        made(
          createSentinel({
            name: SENTINEL_GROUP,
            sentinelRootNodes: [{ host: '127.0.0.1', port }],
            nodeClientOptions,
          }),
        ),
    }),
    cluster: (port, keyPrefix) => cluster(port, false, keyPrefix),
    replicas: (port) => cluster(port, true),
  };
}

type NodeRedisAny = ExistingClient & {
  on(event: string, listener: () => void): unknown;
  connect(): Promise<unknown>;
  /** Version 4. */
  disconnect?(): void;
  destroy?(): void;
};

interface Glide {
  readonly Logger: { setLoggerConfig(level: 'off'): void };
  readonly GlideClient: GlideClass;
  readonly GlideClusterClient: GlideClass;
}

interface GlideClass {
  createClient(options: object): Promise<GlideClient>;
}

/** This timeout is long enough for large values. */
const GLIDE_REQUEST_MS = 10_000;

function glideLibrary({ GlideClient, GlideClusterClient, Logger }: Glide): Library {
  // Otherwise, GLIDE would log every error reply.
  Logger.setLoggerConfig('off');
  const made = async (type: GlideClass, port: number, readFrom = 'primary'): Promise<TestClient> => {
    const addresses = [{ host: '127.0.0.1', port }];
    const client = await type.createClient({ addresses, requestTimeout: GLIDE_REQUEST_MS, readFrom });
    return { client, end: () => client.close() };
  };
  return {
    one: (port) => made(GlideClient, port),
    cluster: (port) => made(GlideClusterClient, port),
    replicas: (port) => made(GlideClusterClient, port, 'preferReplica'),
  };
}

const RIVALS = new URL('../../../bench/rivals/package.json', import.meta.url);

/** Loads the libraries from bench/rivals. Returns undefined if they are not installed. */
export function otherLibraries(): Readonly<Record<string, Library>> | undefined {
  const load = createRequire(RIVALS);
  try {
    return {
      'ioredis 5': ioredisLibrary(load('ioredis')),
      iovalkey: ioredisLibrary(load('iovalkey')),
      'node-redis 5': nodeRedisLibrary(load('redis5'), {}, GIVES_UP),
      'node-redis 4': nodeRedisLibrary(load('redis4')),
      'valkey-glide': glideLibrary(load('@valkey/valkey-glide')),
    };
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'MODULE_NOT_FOUND') return undefined;
    throw error;
  }
}

/** The tests with clusters and Sentinels use these libraries, and the full run adds their forks and older versions. */
export const MAIN_LIBRARIES: readonly string[] = ['ioredis', 'node-redis'];
