/**
 * Parses the address of a cluster node as users write it. It consists of the host and the client port, followed by the
 * bus port if that is not the client port + 10000:
 *
 *   10.0.0.1:6379   10.0.0.1   cache-1.example.com:7000   [fd00::1]:6379   10.0.0.1:60000@40000
 */
import { isIP, isIPv6 } from 'node:net';
import { addressText, BUS_PORT_OFFSET, type HostPort, MAX_PORT } from '../../base/index.js';

export interface NodeAddress extends HostPort {
  readonly busPort: number;
}

export const DEFAULT_PORT = 6379;

export const NODE_ADDRESS_FORM = 'HOST:PORT, or HOST:PORT@BUSPORT if the bus port is not PORT + 10000';

export function parseNodeAddress(text: string): NodeAddress | { readonly problem: string } {
  const [, bracketed, name, portText, busText] =
    /^(?:\[([^\]]*)\]|([^:@\s]+))(?::(\d{1,5}))?(?:@(\d{1,5}))?$/.exec(text.trim()) ?? [];
  const host = bracketed ?? name;
  if (host === undefined || !(bracketed === undefined ? isName(host) : isIPv6(host))) {
    const advice = isIPv6(text.trim())
      ? 'Write an IPv6 address in brackets, as in [::1]:6379.'
      : `Use ${NODE_ADDRESS_FORM}.`;
    return { problem: `is not a valid node address. ${advice}` };
  }
  const port = portText === undefined ? DEFAULT_PORT : Number(portText);
  if (port < 1 || port > MAX_PORT)
    return { problem: `has the invalid port ${port}. Use a port from 1 to ${MAX_PORT}.` };
  const busPort = busText === undefined ? port + BUS_PORT_OFFSET : Number(busText);
  if (busPort >= 1 && busPort <= MAX_PORT) return { host, port, busPort };
  return {
    problem:
      busText === undefined
        ? `needs an explicit bus port, because the default, ${port} + ${BUS_PORT_OFFSET}, is above ${MAX_PORT}. Write it as ${addressText(host, port)}@BUSPORT.`
        : `has the invalid bus port ${busPort}. Use a port from 1 to ${MAX_PORT}.`,
  };
}

export function nodeAddressText({ host, port, busPort }: NodeAddress): string {
  return `${addressText(host, port)}${busPort === port + BUS_PORT_OFFSET ? '' : `@${busPort}`}`;
}

/** Returns a host that a client can connect to. The wildcards 0.0.0.0 and :: are replaced by loopback addresses. */
export function reachableHost(host: string): string {
  if (host === '0.0.0.0') return '127.0.0.1';
  return host === '::' ? '::1' : host;
}

/** Checks a host name against RFC 1123. A name that ends in a numeric label is rejected as a mistyped IP address. */
export function isHostName(name: string): boolean {
  const isLabel = (label: string) => /^[a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?$/i.test(label);
  return !/(^|\.)\d+$/.test(name) && name.length <= 253 && name.split('.').every(isLabel);
}

function isName(host: string): boolean {
  return isIP(host) !== 0 || isHostName(host);
}
