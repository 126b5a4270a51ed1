/**
 * Finds the address that a cluster node announces if it listens on all addresses and `announce-host` is not set. It is
 * the one address in `join` that belongs to this machine, so that all machines can run the same command line.
 *
 * The node never guesses. In a container, for example, other machines often cannot reach the only local address.
 */
import { lookup } from 'node:dns/promises';
import { networkInterfaces } from 'node:os';
import { isAnyAddress, isLoopback } from '../../server/index.js';
import { ExitCode } from '../exit-codes.js';
import type { Settings } from '../settings/options-table.js';
import { StartError } from './start-error.js';

/** The functions of the operating system that `withOwnAddress` uses. Tests replace them. */
export interface Network {
  localAddresses(): readonly string[];
  /** Resolves with the addresses of a host name, or with none if the lookup fails. */
  addressesOf(host: string): Promise<readonly string[]>;
}

const thisNetwork: Network = {
  localAddresses: () =>
    Object.values(networkInterfaces()).flatMap((all = []) => all.map(({ address }) => address)),
  addressesOf: (host) =>
    lookup(host, { all: true }).then(
      (all) => all.map(({ address }) => address),
      () => [],
    ),
};

/** Returns the settings with `announce-host` filled in, if that is necessary. Rejects with a StartError. */
export async function withOwnAddress(settings: Settings, network: Network = thisNetwork): Promise<Settings> {
  const { host, join } = settings;
  if (settings['announce-host'] !== '' || !isAnyAddress(host) || join.length === 0) return settings;
  const all = [...new Set(join.map((node) => node.host))];
  // If the list has other machines in it, they could not reach this one at a loopback address.
  const hosts = all.every(isLoopback) ? all : all.filter((one) => !isLoopback(one));
  const local = network.localAddresses().map(normalized);
  const isLocal = (address: string): boolean => isLoopback(address) || local.includes(normalized(address));
  const resolved = await Promise.all(hosts.map(network.addressesOf));
  const own = hosts.filter((_, i) => resolved[i].length > 0 && resolved[i].every(isLocal));
  if (own.length === 1) return { ...settings, 'announce-host': own[0] };
  const start = `--host ${host} listens on all addresses, so the node looks in --join for the address that it announces to other nodes.`;
  if (own.length > 1)
    throw new StartError(
      `${start} However, ${own.join(' and ')} all belong to this machine. Choose one with --announce-host.`,
      ExitCode.USAGE,
    );
  const unknown = hosts.filter((_, i) => resolved[i].length === 0);
  const lookups = unknown.length === 0 ? '' : ` (${unknown.join(', ')} could not be resolved)`;
  // This is not a usage error, because a restart may help if the network or DNS was not ready yet.
  throw new StartError(
    `${start} However, none of those addresses belongs to this machine${lookups}. Add its address to --join, or set --announce-host.`,
    ExitCode.UNAVAILABLE,
  );
}

/** An IPv6 address has many spellings, such as FD00:0::1 and fd00::1. */
function normalized(address: string): string {
  return address.includes(':') ? new URL(`http://[${address.split('%')[0]}]`).hostname : address;
}
