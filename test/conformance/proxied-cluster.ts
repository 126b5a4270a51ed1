/**
 * A cluster of three Redis or Valkey primaries (7.0 or newer) without replicas. Each server announces the port of a
 * proxy, so a test controls all traffic of clients. The cluster bus between the servers does not pass through proxies.
 */
import { Connection } from '#src/engines/connection/connection.js';
import { utf8Text } from '#src/engines/connection/string-decoders.js';
import { RedisCluster } from '../harness/redis-cluster.js';
import { TcpProxy } from '../harness/tcp-proxy.js';
import { DEADLINE_MS } from './world.js';

const PRIMARIES = 3;

export interface ProxiedCluster {
  readonly proxies: readonly TcpProxy[];
  /** Runs a command on the primary of its key, or on all primaries if it has no key. It bypasses the proxies. */
  plain(words: readonly string[]): Promise<unknown>;
  stop(): Promise<void>;
}

export async function startProxiedCluster(program: string): Promise<ProxiedCluster> {
  // The servers need the ports of the proxies when they start, so the proxies get their targets afterwards.
  const proxies = await Promise.all(Array.from({ length: PRIMARIES }, () => TcpProxy.start(0)));
  const stopProxies = () => Promise.all(proxies.map((proxy) => proxy.stop()));
  const cluster = await RedisCluster.start(program, {
    primaries: PRIMARIES,
    replicasPerPrimary: 0,
    argsOf: (node) => ['--cluster-announce-port', String(proxies[node].port)],
  }).catch(async (error: unknown) => {
    await stopProxies();
    throw error;
  });
  for (const [node, proxy] of proxies.entries()) proxy.targetPort = cluster.ports[node];
  const connections = cluster.ports.map((port) => new Connection({ port, deadlineMs: DEADLINE_MS }));
  await Promise.all(connections.map((connection) => connection.ready()));
  return {
    proxies,
    plain: (words) => callAll(connections, words),
    async stop() {
      for (const connection of connections) connection.close();
      await Promise.all([stopProxies(), cluster.stop()]);
    },
  };
}

/** Sends a command to every server, and returns the first reply that is not an error, such as MOVED. */
async function callAll(connections: readonly Connection[], words: readonly string[]): Promise<unknown> {
  const outcomes = await Promise.allSettled(
    connections.map((connection) => connection.call(words, { decode: utf8Text })),
  );
  const done = outcomes.find(({ status }) => status === 'fulfilled');
  if (done?.status === 'fulfilled') return done.value;
  throw (outcomes[0] as PromiseRejectedResult).reason;
}
