/** Classifies host addresses. */
import { BlockList, isIP } from 'node:net';

const loopback = new BlockList();
loopback.addSubnet('127.0.0.0', 8, 'ipv4');
loopback.addAddress('::1', 'ipv6');

const any = new BlockList();
any.addAddress('0.0.0.0', 'ipv4');
any.addAddress('::', 'ipv6');

/** Whether only processes of this machine can reach an address. */
export function isLoopback(host: string): boolean {
  return isIP(withoutZone(host)) === 0 ? host.toLowerCase() === 'localhost' : isIn(loopback, host);
}

/** Whether it is 0.0.0.0 or ::, on which one can listen, but to which nobody connects. */
export function isAnyAddress(host: string): boolean {
  return isIn(any, host);
}

function isIn(list: BlockList, host: string): boolean {
  const address = withoutZone(host);
  const version = isIP(address);
  return version !== 0 && list.check(address, version === 4 ? 'ipv4' : 'ipv6');
}

function withoutZone(host: string): string {
  return host.split('%')[0];
}
