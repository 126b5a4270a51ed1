/** Runs the conformance suite on Redis or Valkey behind a proxy, through our own connection or an existing client. */

import { Connection } from '#src/engines/connection/connection.js';
import { utf8Text } from '#src/engines/connection/string-decoders.js';
import type { Engine, EngineListener, EngineOptions } from '#src/engines/drivers/engine.js';
import { ForwardingEngine } from '#src/engines/routing/engine-source.js';
import { createExistingClientEngine } from '#src/engines/routing/existing-clients/create-engine.js';
import { ServerProbe } from '#src/engines/routing/server-probe.js';
import { PATIENT } from '../harness/patient-connection.js';
import { startRedis } from '../harness/servers.js';
import { TcpProxy } from '../harness/tcp-proxy.js';
import {
  ioredisLibrary,
  type MakeClient,
  nodeRedisLibrary,
  RETRY_MS,
  type TestClient,
} from './existing-clients.js';
import { startProxiedCluster } from './proxied-cluster.js';
import { DEADLINE_MS, type EngineWorld } from './world.js';

export interface Way {
  connect(port: number, options: EngineOptions, host: EngineListener): Engine;
  start?(port: number): Promise<void>;
  /** Closes the clients that the engines do not own. */
  end?(): Promise<void>;
}

/** The engines open their own connections, and have to discover what kind of server is at the address. */
export function ownConnections(): Way {
  return {
    connect: (port, options, host) =>
      new ForwardingEngine(new ServerProbe({ port, ...PATIENT, maxRetryMs: RETRY_MS }, options, host)),
  };
}

/** Each engine gets its own client. If the library creates clients asynchronously, all engines share one. */
export function existingClients(make: MakeClient): Way {
  const clients: Promise<TestClient>[] = [];
  let shared: TestClient | undefined;
  const made = (port: number): TestClient | Promise<TestClient> => {
    const client = make(port);
    clients.push(Promise.resolve(client));
    return client;
  };
  return {
    async start(port) {
      const first = made(port);
      if (first instanceof Promise) shared = await first;
    },
    connect(port, options, host) {
      const { client } = shared ?? (made(port) as TestClient);
      return createExistingClientEngine(client, options, host);
    },
    async end() {
      for (const client of clients) (await client).end();
    },
  };
}

export function ioredisClients(): Way {
  return existingClients(ioredisLibrary().one);
}

export function nodeRedisClients(protocol: 2 | 3): Way {
  return existingClients(nodeRedisLibrary(undefined, { RESP: protocol }).one);
}

/** A real server's clock cannot be advanced, so `pass` really waits. */
export async function startRedisWorld(program: string, way: Way): Promise<EngineWorld> {
  const server = await startRedis([], program);
  if (server === undefined) throw new Error(`${program} is not installed`);
  const proxy = await TcpProxy.start(server.port);
  const other = new Connection({ port: server.port, deadlineMs: DEADLINE_MS });
  await other.ready();
  await way.start?.(proxy.port);
  return {
    connect: (options, host) => way.connect(proxy.port, options, host),
    pass: (ms) => new Promise((resolve) => setTimeout(resolve, ms)),
    plain: (...words) => other.call(words, { decode: utf8Text }),
    network: proxy,
    async stop() {
      await way.end?.();
      other.close();
      await proxy.stop();
      await server.stop();
    },
  };
}

/** Starts a cluster of three primaries, each behind its own proxy. */
export async function startProxiedClusterWorld(program: string, way: Way): Promise<EngineWorld> {
  const cluster = await startProxiedCluster(program);
  const { proxies } = cluster;
  await way.start?.(proxies[0].port);
  return {
    connect: (options, host) => way.connect(proxies[0].port, options, host),
    pass: (ms) => new Promise((resolve) => setTimeout(resolve, ms)),
    plain: (...words) => cluster.plain(words),
    network: {
      hang: () => void proxies.map((proxy) => proxy.hang()),
      resume: () => void proxies.map((proxy) => proxy.resume()),
      cut: () => void proxies.map((proxy) => proxy.cut()),
    },
    async stop() {
      await way.end?.();
      await cluster.stop();
    },
  };
}
