/** Validates the cluster settings of a node. They take effect only if `isOfCluster` returns true. */
import { addressText, BUS_PORT_OFFSET, MAX_PORT } from '../../base/index.js';
import { type ClusterOptions, isAnyAddress, isLoopback } from '../../server/index.js';
import { type OptionName, optionNames, optionSpec, processesWords, type Settings } from './options-table.js';

export function isOfCluster(settings: Settings): boolean {
  return settings.cluster || settings.voter || settings.join.length > 0 || hasProcesses(settings);
}

export function announcedHost(settings: Settings): string {
  return settings['announce-host'] || settings.host;
}

/** Returns true if the command supervises nodes in other processes, instead of being a node itself. */
export function hasProcesses(settings: Settings): boolean {
  return settings.processes !== processesWords.off;
}

/**
 * Returns the problems that prevent the node from starting, and the warnings that do not.
 *
 * @param placeOf Returns where and to what an option was set, such as "--port 60000", or undefined if it was not set.
 */
export function checkCluster(
  settings: Settings,
  placeOf: (name: OptionName) => string | undefined,
): { readonly problems: readonly string[]; readonly warnings: readonly string[] } {
  const problems: string[] = [];
  const warnings: string[] = [];
  const noEffect = (name: OptionName): string =>
    name === 'liveness-port'
      ? `${placeOf(name)} has no effect without --processes. Use /healthz on --http-port instead.`
      : `${placeOf(name)} has no effect without --cluster or --join.`;
  if (!isOfCluster(settings)) {
    // If one of these is set at this point, it is either off, or invalid and has already been reported.
    if (placeOf('join') !== undefined || placeOf('processes') !== undefined) return { problems, warnings };
    // These are only warnings, because a standalone node may share its environment or its file with cluster nodes.
    for (const name of optionNames)
      if (optionSpec(name).group === 'Cluster' && name !== 'cluster' && placeOf(name) !== undefined)
        warnings.push(noEffect(name));
    return { problems, warnings };
  }
  const { host, port } = settings;
  const announceHost = settings['announce-host'];
  if (settings['bus-port'] < 0 && port > MAX_PORT - BUS_PORT_OFFSET)
    problems.push(
      `${placeOf('port')} is too high for the default bus port, which is the client port + 10000. Set --bus-port, or use a lower port.`,
    );
  if (settings['bus-port'] === port && port !== 0)
    problems.push(
      `${placeOf('bus-port')} is the same as the client port. Use a different port for the cluster bus.`,
    );
  // If `join` is set, the node looks for its own address there (see own-address.ts).
  if (announceHost === '' && isAnyAddress(host) && placeOf('join') === undefined)
    problems.push(
      `${placeOf('host')} listens on all addresses, so other nodes cannot tell which address to connect to. Specify one with --announce-host.`,
    );
  if (isAnyAddress(announceHost))
    problems.push(
      `${placeOf('announce-host')} is a wildcard address. Use an address that other nodes can connect to.`,
    );
  // If a secret was set but is invalid, that has already been reported.
  if (!isLoopback(host) && !placeOf('cluster-secret') && !placeOf('cluster-secret-file'))
    problems.push(
      `${placeOf('host')} can be reached from other machines, so a cluster secret is required. Generate one with \`openssl rand -hex 32\`, ` +
        'and set it on all nodes with NUTHATCH_CLUSTER_SECRET or --cluster-secret-file.',
    );
  if (
    settings['secondary-cluster-secret'] !== '' &&
    !placeOf('cluster-secret') &&
    !placeOf('cluster-secret-file')
  )
    problems.push(
      'A secondary cluster secret requires a cluster secret. Set one with --cluster-secret-file.',
    );
  if (settings['free-port'])
    problems.push(
      `${placeOf('free-port')} cannot be used in a cluster, because cluster nodes need fixed ports. Set --port for each node instead.`,
    );
  const anyPort = (['port', 'bus-port', 'http-port'] as const).find((name) => settings[name] === 0);
  if (hasProcesses(settings) && anyPort !== undefined)
    problems.push(
      `${placeOf(anyPort)} cannot be used with ${placeOf('processes')}, because the nodes need consecutive ports. Set the port of the first node.`,
    );
  if (settings['liveness-port'] > 0 && !hasProcesses(settings)) warnings.push(noEffect('liveness-port'));
  if (settings.voter && settings.processes > 1)
    problems.push(
      `${placeOf('processes')} cannot be used for a witness, because several witnesses on one machine would all fail together. Use --processes 1.`,
    );
  const announced = announcedHost(settings);
  const far = settings.join.find((other) => !isLoopback(other.host));
  if (isLoopback(announced) && far !== undefined)
    warnings.push(
      `${placeOf('join')} refers to ${far.host}, but other machines cannot connect to this node at ${announced}. ` +
        'Set --host to an address that other machines can reach.',
    );
  return { problems, warnings };
}

/**
 * Returns the cluster options for `startNode`, or undefined for a standalone node.
 *
 * @param machinePorts The ports of all nodes of `--processes`, if this node is one of them.
 */
export function clusterOptions(
  settings: Settings,
  machinePorts?: readonly number[],
): ClusterOptions | undefined {
  if (!isOfCluster(settings)) return undefined;
  const { data } = settings;
  return {
    join: settings.join.map(({ host, busPort }) => addressText(host, busPort)),
    ...busSecurity(settings),
    zone: settings.zone,
    isWitness: settings.voter,
    ...(settings['bus-port'] < 0 ? {} : { busPort: settings['bus-port'] }),
    ...(settings['announce-host'] === '' ? {} : { announceHost: settings['announce-host'] }),
    ...(machinePorts === undefined ? {} : { machinePorts }),
    ...(data === '' ? {} : { dataFolder: data }),
  };
}

/** Returns the cluster options that a running node can change. */
export function busSecurity(
  settings: Settings,
): Pick<ClusterOptions, 'secret' | 'secondarySecret' | 'busTls'> {
  return {
    secret: settings['cluster-secret'],
    secondarySecret: settings['secondary-cluster-secret'],
    busTls: settings['bus-tls'],
  };
}
