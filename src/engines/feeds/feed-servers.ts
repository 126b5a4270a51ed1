/**
 * The servers that a cache uses to count other processes and to listen for changed keys. These are the configured
 * servers, or the primaries if the servers turn out to be a cluster.
 */
import { SentinelGroup, sentinelAddresses } from '../connection/sentinel-failover.js';
import { addressOf, type DriverServer } from '../drivers/driver-connection.js';

export class FeedServers {
  #all: readonly DriverServer[];
  #holderOf: ((channel: string) => DriverServer | undefined) | undefined;
  readonly #listeners = new Set<() => void>();

  constructor(servers: readonly DriverServer[]) {
    this.#all = servers;
  }

  get all(): readonly DriverServer[] {
    return this.#all;
  }

  /**
   * Returns the servers on which to subscribe to these channels. In a cluster, these are the primaries that own the
   * channels' slots. Otherwise, all servers are returned.
   */
  serversOf(channels: readonly string[]): readonly DriverServer[] {
    const holderOf = this.#holderOf;
    if (holderOf === undefined) return this.#all;
    const holders = channels.flatMap((channel) => holderOf(channel) ?? []);
    return [...new Map(holders.map((server) => [nameOf(server), server])).values()];
  }

  /** Called when the servers have turned out to be a cluster, and whenever its topology changes. Standalone servers have no `holderOf`. */
  follow(primaries: readonly DriverServer[], holderOf?: (channel: string) => DriverServer | undefined): void {
    this.#all = primaries;
    this.#holderOf = holderOf;
    for (const listener of this.#listeners) listener();
  }

  /** Returns a function that removes the listener. */
  onChange(listener: () => void): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }
}

/** Keeps one object for each server. The object is created when the server is added, and closed when it is removed. */
export class PerServer<T extends { close(): void }> {
  readonly #make: (server: DriverServer) => T;
  readonly #kept = new Map<string, T>();

  constructor(make: (server: DriverServer) => T) {
    this.#make = make;
  }

  get values(): readonly T[] {
    return [...this.#kept.values()];
  }

  /** Replaces the list of servers, and returns the objects that were created for the new servers. */
  keep(servers: readonly DriverServer[]): readonly T[] {
    const names = new Set(servers.map(nameOf));
    for (const [name, kept] of this.#kept) {
      if (names.has(name)) continue;
      this.#kept.delete(name);
      kept.close();
    }
    const made: T[] = [];
    for (const server of servers) {
      const name = nameOf(server);
      if (this.#kept.has(name)) continue;
      const one = this.#make(server);
      this.#kept.set(name, one);
      made.push(one);
    }
    return made;
  }

  close(): void {
    this.keep([]);
  }
}

/** See `FeedSources.serversId`. */
export function serversIdOf(servers: readonly DriverServer[]): string {
  const ids = servers.map((server) => {
    const { username, clientName, endpoint } = server;
    // Include the Sentinel addresses. `addressOf` returns only the group's name, and unrelated groups often share the
    // name `mymaster`.
    const sentinels = endpoint instanceof SentinelGroup ? sentinelAddresses(endpoint) : [];
    return [addressOf(server), sentinels, username, clientName];
  });
  return JSON.stringify(ids);
}

/** A cluster node that takes over the address of another one counts as a new server. */
function nameOf(server: DriverServer): string {
  return `${addressOf(server)}/${server.database ?? 0} ${server.announcement?.node?.id() ?? ''}`;
}
