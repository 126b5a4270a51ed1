/** The options of a node that belongs to a cluster: `NodeOptions.cluster`. */
import { isIPv6 } from 'node:net';
import { BUS_PORT_OFFSET, MAX_PORT, splitAddress } from '../../base/index.js';
import { MAX_ZONE_LENGTH } from '../../topology/index.js';
import { MIN_SECRET_LENGTH } from '../bus/cluster-secret.js';
import { isAnyAddress, isLoopback } from '../connection/addresses.js';

export interface ClusterOptions {
  /** Bus addresses of other nodes, HOST:BUSPORT, IPv6 in brackets. One that answers is enough. Default: none. */
  readonly join?: readonly string[];
  /** Port for other nodes; 0 takes any free port. Default: port + 10,000, or 0 with port 0. */
  readonly busPort?: number;
  /** Address of this node for clients and other nodes. Default: `host`, unless that means all addresses. */
  readonly announceHost?: string;
  /** Secret of all nodes, at least 16 characters. Needed unless the node listens on loopback only. Default: ''. */
  readonly secret?: string;
  /** Folder for the node's identity and votes, never shared by two nodes. Default: './nuthatch-data/PORT'. */
  readonly dataFolder?: string;
  /** Copies and voters are spread over zones. Default: ''. */
  readonly zone?: string;
  /** The node votes and holds no data. Default: false. */
  readonly isWitness?: boolean;
}

export type ResolvedClusterOptions = Readonly<Required<ClusterOptions>>;

const MAX_HOST_LENGTH = 253;
/** One node that answers knows all others. */
const MAX_JOIN = 1000;

export const clusterDefaults = Object.freeze({
  join: Object.freeze([]) as readonly string[],
  secret: '',
  zone: '',
  isWitness: false,
});

export interface ClientAddress {
  readonly host: string;
  readonly port: number;
}

/** Fills in the defaults, and adds a sentence to `problems` for each invalid option. */
export function resolveCluster(
  options: ClusterOptions,
  { host, port }: ClientAddress,
  problems: string[],
): ResolvedClusterOptions {
  const given = Object.fromEntries(Object.entries(options).filter(([, value]) => value !== undefined));
  const defaults: ResolvedClusterOptions = {
    ...clusterDefaults,
    busPort: port === 0 ? 0 : port + BUS_PORT_OFFSET,
    announceHost: host,
    dataFolder: `./nuthatch-data/${port}`,
  };
  const resolved: ResolvedClusterOptions = { ...defaults, ...given };
  for (const name of Object.keys(given).filter((name) => !Object.hasOwn(defaults, name)))
    problems.push(
      `cluster.${name} is not an option of a node; the options are ${Object.keys(defaults).join(', ')}.`,
    );
  problems.push(...addressProblems(resolved, host, port, 'busPort' in given));
  problems.push(...otherProblems(resolved, host));
  return Object.freeze(resolved);
}

function* addressProblems(
  { join, busPort, announceHost }: ResolvedClusterOptions,
  host: string,
  port: number,
  isPortGiven: boolean,
): Generator<string> {
  if (!isPort(busPort) && isPortGiven)
    yield `cluster.busPort is ${String(busPort)}; give a port from 1 to ${MAX_PORT}, or 0 for any free one.`;
  else if (!isPort(busPort))
    yield `port ${port} leaves no port ${BUS_PORT_OFFSET} above it for other nodes; name one with cluster.busPort.`;
  else if (busPort === port && port !== 0)
    yield `cluster.busPort is ${busPort}, as port is; clients and nodes need a port each.`;
  if (typeof announceHost !== 'string' || !/^\S{1,253}$/.test(announceHost))
    yield `cluster.announceHost is ${JSON.stringify(announceHost)}; give the address or name by which others reach this node.`;
  else if (isAnyAddress(announceHost))
    yield `${announceHost === host ? 'host' : 'cluster.announceHost'} is ${announceHost}, which means all addresses; give the one by which others reach this node with cluster.announceHost.`;
  if (!Array.isArray(join)) {
    yield 'cluster.join is not a list; give a list of HOST:BUSPORT.';
    return;
  }
  if (join.length > MAX_JOIN) yield `cluster.join names ${join.length} nodes; name at most ${MAX_JOIN}.`;
  for (const address of join.slice(0, MAX_JOIN)) {
    if (!isBusAddress(address))
      yield `cluster.join has ${JSON.stringify(address)}; give HOST:BUSPORT, such as '10.0.0.2:16379'.`;
  }
}

function* otherProblems(
  { secret, dataFolder, zone, isWitness }: ResolvedClusterOptions,
  host: string,
): Generator<string> {
  if (typeof secret !== 'string') yield 'cluster.secret is not a string; give a string.';
  else if (secret !== '' && secret.length < MIN_SECRET_LENGTH)
    yield `cluster.secret has ${secret.length} characters; it needs at least ${MIN_SECRET_LENGTH}, drawn at random (openssl rand -hex 32).`;
  else if (secret === '' && typeof host === 'string' && !isLoopback(host))
    yield `host ${host} can be reached from other machines, where anyone could start a node of the cluster; set cluster.secret to the same secret on all nodes (openssl rand -hex 32), or listen on 127.0.0.1.`;
  if (typeof dataFolder !== 'string' || dataFolder === '')
    yield `cluster.dataFolder is ${JSON.stringify(dataFolder)}; give the path of a folder.`;
  if (typeof zone !== 'string' || zone.length > MAX_ZONE_LENGTH || /\s/.test(zone))
    yield `cluster.zone is ${JSON.stringify(zone)}; give at most ${MAX_ZONE_LENGTH} characters without blanks.`;
  if (typeof isWitness !== 'boolean') yield `cluster.isWitness is ${String(isWitness)}; give true or false.`;
}

function isBusAddress(address: unknown): boolean {
  if (typeof address !== 'string') return false;
  const { host } = splitAddress(address) ?? {};
  if (host === undefined || host.length > MAX_HOST_LENGTH) return false;
  return isIPv6(host) || !address.startsWith('[');
}

function isPort(port: unknown): boolean {
  return Number.isInteger(port) && (port as number) >= 0 && (port as number) <= MAX_PORT;
}
