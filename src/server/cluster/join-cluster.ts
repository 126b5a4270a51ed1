/** Starts the cluster part of a node, if it is configured, before any client is served. */
import { once } from 'node:events';
import { type AddressInfo, createServer } from 'node:net';
import { join } from 'node:path';
import type { ResolvedNodeOptions } from '../config/options.js';
import { DiskProbe } from '../data-directory/disk-probe.js';
import { AgentClient } from './agent/main/agent-client.js';
import { ClusterAdmin } from './cluster-admin.js';
import type { ClusterMember } from './cluster-member.js';
import { busSettingsOf, type ResolvedClusterOptions } from './cluster-options.js';
import { DataStreams } from './data-streams.js';
import { JoinError } from './join-error.js';
import { ShardHost, type ShardHostNode } from './shard-host.js';

/** A restarted node knows the state of its cluster within this time, even if a leader must be elected first. */
const KNOWN_WITHIN_MS = 2_000;

const BUNDLED =
  'A cluster node runs a worker thread from a separate file, which is missing from this bundle. Mark nuthatch/server and nuthatch/testing as external packages in your bundler.';

export interface Joined {
  /** Port to listen on. */
  readonly port: number;
  /** Undefined: the node belongs to no cluster. */
  readonly member: ShardHost | undefined;
}

export interface JoiningNode extends ShardHostNode {
  readonly options: ResolvedNodeOptions;
  enterCluster(member: ClusterMember, admin: ClusterAdmin): void;
}

/** Rejects with a JoinError. */
export async function joinCluster(node: JoiningNode): Promise<Joined> {
  const { host, port, cluster } = node.options;
  if (cluster === undefined) return { port, member: undefined };
  if (port !== 0) return joinOn(node, cluster, port);
  // Other nodes are told the port before this node listens on it. Until then this server reserves it.
  const holder = createServer((socket) => socket.destroy()).listen({ host, port: 0 });
  await once(holder, 'listening');
  try {
    return await joinOn(node, cluster, (holder.address() as AddressInfo).port);
  } finally {
    holder.close();
    await once(holder, 'close');
  }
}

async function joinOn(node: JoiningNode, cluster: ResolvedClusterOptions, port: number): Promise<Joined> {
  const { host, log, tls } = node.options;
  const { dataFolder, announceHost, busPort, zone, isWitness, join: seeds } = cluster;
  const place = {
    folder: join(dataFolder, 'meta'),
    host: announceHost,
    port,
    bus: { host, port: busPort },
    security: busSettingsOf(cluster, tls),
    zone,
    holdsData: !isWitness,
    seeds,
  };
  const agent = await AgentClient.start(place, log).catch((error: NodeJS.ErrnoException) => {
    if (isBundled(error)) throw new JoinError(BUNDLED, { cause: error });
    // Errors of the system or the folder have a code; all others are bugs.
    throw error.code === undefined ? error : new JoinError(error.message, { cause: error });
  });
  const member = new ShardHost(node, agent, new DataStreams(agent, place.security));
  node.enterCluster(member, new ClusterAdmin(member, new DiskProbe(place.folder), cluster.machinePorts));
  if (host === '0.0.0.0') void warnIfOnlyIpv6(agent, announceHost);
  const { acceptedVersion } = await agent.status();
  // After a restart the other nodes will soon tell the current topology.
  if (acceptedVersion > 0) node.gate?.expectChange(KNOWN_WITHIN_MS);
  return { port, member };
}

async function warnIfOnlyIpv6(agent: AgentClient, announceHost: string): Promise<void> {
  const addresses = await agent.lookUp(announceHost).catch(() => []);
  if (addresses.length === 0 || addresses.some(({ family }) => family === 4)) return;
  agent.log.warn(
    `This node listens only on IPv4, but the host that it announces, ${announceHost}, has only IPv6 addresses. Nobody can reach it there. Set the host to :: instead of 0.0.0.0.`,
  );
}

/** In a bundle the file of the worker cannot be found, or has no URL. */
function isBundled(error: NodeJS.ErrnoException): boolean {
  const codes = [error.code, (error.cause as NodeJS.ErrnoException | undefined)?.code];
  return codes.includes('MODULE_NOT_FOUND') || codes.includes('ERR_INVALID_URL');
}
