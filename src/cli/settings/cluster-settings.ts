/** Checks the settings of a cluster node. Without `cluster`, `join` or `voter` the others have no effect. */
import { addressText, BUS_PORT_OFFSET, MAX_PORT } from '../../base/index.js';
import { type ClusterOptions, isAnyAddress, isLoopback } from '../../server/index.js';
import { type OptionName, optionNames, optionSpec, type Settings } from '../options-table.js';

export function isOfCluster(settings: Settings): boolean {
  return settings.cluster || settings.voter || settings.join.length > 0;
}

/** `placeOf` says where an option was set, and to what: "--port 60000"; undefined if it was not. */
export function checkCluster(
  settings: Settings,
  placeOf: (name: OptionName) => string | undefined,
): { readonly problems: readonly string[]; readonly warnings: readonly string[] } {
  const problems: string[] = [];
  const warnings: string[] = [];
  if (!isOfCluster(settings)) {
    // If join is set here, it is invalid, which is reported already.
    if (placeOf('join') !== undefined) return { problems, warnings };
    // No problem: variables and files may be shared with nodes of a cluster.
    for (const name of optionNames)
      if (optionSpec(name).group === 'Cluster' && name !== 'cluster' && placeOf(name) !== undefined)
        warnings.push(`${placeOf(name)} has no effect without --cluster or --join`);
    return { problems, warnings };
  }
  const { host, port } = settings;
  const announceHost = settings['announce-host'];
  if (settings['bus-port'] < 0 && port > MAX_PORT - BUS_PORT_OFFSET)
    problems.push(`${placeOf('port')} leaves no port 10000 above it for the bus: give one with --bus-port`);
  if (settings['bus-port'] === port && port !== 0)
    problems.push(`${placeOf('bus-port')} is also the port for clients: give another one`);
  if (announceHost === '' && isAnyAddress(host))
    problems.push(
      `${placeOf('host')} means all addresses: give the one that other nodes can connect to with --announce-host`,
    );
  if (isAnyAddress(announceHost))
    problems.push(
      `${placeOf('announce-host')} means all addresses: give the one that other nodes can connect to`,
    );
  // A secret that is given but wrong is reported already.
  if (!isLoopback(host) && !placeOf('cluster-secret') && !placeOf('cluster-secret-file'))
    problems.push(
      `${placeOf('host')} can be reached from other machines, so a cluster secret is required: set the same one on all nodes, ` +
        'with NUTHATCH_CLUSTER_SECRET or --cluster-secret-file (openssl rand -hex 32 makes one)',
    );
  if (settings['free-port'])
    problems.push(
      `${placeOf('free-port')} has no place in a cluster, whose nodes need fixed ports: give each its --port`,
    );
  const announced = announceHost || host;
  const far = settings.join.find((other) => !isLoopback(other.host));
  if (isLoopback(announced) && far !== undefined)
    warnings.push(
      `${placeOf('join')} names ${far.host}, but other machines cannot connect to this node at ${announced}: ` +
        'give an address that they can reach with --host',
    );
  return { problems, warnings };
}

/** Undefined for a node without a cluster. */
export function clusterOptions(settings: Settings): ClusterOptions | undefined {
  if (!isOfCluster(settings)) return undefined;
  const { data } = settings;
  return {
    join: settings.join.map(({ host, busPort }) => addressText(host, busPort)),
    secret: settings['cluster-secret'],
    zone: settings.zone,
    isWitness: settings.voter,
    ...(settings['bus-port'] < 0 ? {} : { busPort: settings['bus-port'] }),
    ...(settings['announce-host'] === '' ? {} : { announceHost: settings['announce-host'] }),
    ...(data === '' ? {} : { dataFolder: data }),
  };
}
