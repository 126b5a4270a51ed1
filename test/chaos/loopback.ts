/** Ports of the loopback interface, for faults that need neither a network nor root. */
import { freeClusterPorts } from '../harness/ports.js';
import type { Net } from './network.js';

const HOST = '127.0.0.1';

export async function loopback(names: readonly string[]): Promise<Net> {
  const first = await freeClusterPorts(names.length);
  const places = names.map((name, i) => ({ name, host: HOST, port: first + i, prefix: [] }));
  const cuts = { cutOff: cannot, heal: cannot, mute: cannot, unmute: cannot, slow: cannot, unslow: cannot };
  return { places, ...cuts, destroy: () => {} };
}

function cannot(): never {
  throw new Error('Network faults are not possible on the loopback interface. Use network namespaces.');
}
