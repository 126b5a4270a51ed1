/** A log that replaces the ids of nodes by their addresses, which people know. */
import { addressText } from '../../base/index.js';
import { type Topology, withAddresses } from '../../topology/index.js';
import type { Log } from '../config/options.js';

export function addressedLog(log: Log, topology: () => Topology | undefined): Log {
  const withNames = (text: string): string => {
    const nodes = topology()?.nodes ?? [];
    return withAddresses(text, (name) => {
      const found = nodes.find(({ node }) => node === name);
      return found && addressText(found.host, found.port);
    });
  };
  return {
    debug: (message, facts) => log.debug(withNames(message), facts),
    info: (message, facts) => log.info(withNames(message), facts),
    warn: (message, facts) => log.warn(withNames(message), facts),
    error: (message, facts) => log.error(withNames(message), facts),
  };
}
