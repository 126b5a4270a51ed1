/**
 * A cluster of three Redis or Valkey servers (7.0 or newer) without replicas, each behind a proxy:
 *
 *   client --> proxy, whose port the cluster announces --> server        the servers' own bus has no proxy
 */
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { ReplyVerbatim } from '#layers/resp';
import { Connection } from '#src/client/connection/connection.js';
import { utf8Text } from '#src/client/connection/string-decoders.js';
import { freePort, start, type TestServer } from '../harness/servers.js';
import { TcpProxy } from '../harness/tcp-proxy.js';
import { DEADLINE_MS } from './world.js';

const PRIMARIES = 3;
const SLOTS = 16_384;
const NODE_TIMEOUT_MS = 1_000;

export interface ClusterServer {
  readonly server: TestServer;
  readonly proxy: TcpProxy;
  /** Directly to the server. */
  readonly plain: Connection;
}

export interface ProxiedCluster {
  readonly nodes: readonly ClusterServer[];
  /** Runs a command on the primary of its key, or on all primaries if it has none. */
  plain(words: readonly string[]): Promise<unknown>;
  stop(): Promise<void>;
}

export async function startProxiedCluster(program: string): Promise<ProxiedCluster> {
  const folder = await mkdtemp(join(tmpdir(), 'nuthatch-cluster-'));
  const busPorts: number[] = [];
  const nodes: ClusterServer[] = [];
  const stop = async (): Promise<void> => {
    for (const { plain } of nodes) plain.close();
    await Promise.all(nodes.flatMap(({ server, proxy }) => [proxy.stop(), server.stop()]));
    await rm(folder, { recursive: true, force: true });
  };
  try {
    for (let i = 0; i < PRIMARIES; i++) {
      const [port, busPort] = [await freePort(), await freePort()];
      const proxy = await TcpProxy.start(port);
      const args = [
        ['--port', port, '--cluster-port', busPort, '--cluster-announce-port', proxy.port],
        ['--cluster-enabled', 'yes', '--cluster-node-timeout', NODE_TIMEOUT_MS],
        ['--cluster-config-file', `nodes-${i}.conf`, '--dir', folder, '--save', '', '--appendonly', 'no'],
      ];
      const server = await start(program, () => [program, ...args.flat().map(String)], undefined, port);
      const plain = new Connection({ port, deadlineMs: DEADLINE_MS });
      nodes.push({ server, proxy, plain });
      busPorts.push(busPort);
      await plain.ready();
      await plain.call(['CLUSTER', 'SET-CONFIG-EPOCH', i + 1]);
      const firstOf = (place: number): number => Math.floor((place * SLOTS) / PRIMARIES);
      await plain.call(['CLUSTER', 'ADDSLOTSRANGE', firstOf(i), firstOf(i + 1) - 1]);
      if (i > 0) await plain.call(['CLUSTER', 'MEET', '127.0.0.1', nodes[0].server.port, busPorts[0]]);
    }
    await settled(nodes);
    return { nodes, stop, plain: (words) => runPlainly(nodes, words) };
  } catch (error) {
    await stop();
    throw error;
  }
}

async function runPlainly(nodes: readonly ClusterServer[], words: readonly string[]): Promise<unknown> {
  const outcomes = await Promise.allSettled(
    nodes.map(({ plain }) => plain.call(words, { decode: utf8Text })),
  );
  const done = outcomes.find(({ status }) => status === 'fulfilled');
  if (done?.status === 'fulfilled') return done.value;
  throw (outcomes[0] as PromiseRejectedResult).reason;
}

/** Resolves when each node sees all others, and that all slots are served. */
async function settled(nodes: readonly ClusterServer[]): Promise<void> {
  for (const { plain } of nodes) {
    for (let state = ''; !isSettled(state); await sleep(10)) {
      const reply = await plain.call(['CLUSTER', 'INFO'], { decode: utf8Text });
      state = reply instanceof ReplyVerbatim ? reply.body : String(reply);
    }
  }
}

function isSettled(state: string): boolean {
  return state.includes('cluster_state:ok') && state.includes(`known_nodes:${PRIMARIES}\r\n`);
}
