/** Ports of the loopback interface, for faults that need neither a network nor root. */
import { BUS_PORT_OFFSET, isPortFree } from '../harness/servers.js';
import type { Net } from './network.js';

const HOST = '127.0.0.1';
/** Each run derives its own block of ports from its process id, so that simultaneous runs do not collide. */
const FIRST_PORT = 10_000;
const RUNS = 1000;
const PORTS_OF_A_RUN = 10;

export async function loopback(names: readonly string[]): Promise<Net> {
  const places = [];
  let port = FIRST_PORT + PORTS_OF_A_RUN * (process.pid % RUNS);
  for (const name of names) {
    while (!((await isPortFree(port)) && (await isPortFree(port + BUS_PORT_OFFSET)))) port++;
    places.push({ name, host: HOST, port: port++, prefix: [] });
  }
  const cuts = { cutOff: cannot, heal: cannot, mute: cannot, unmute: cannot, slow: cannot, unslow: cannot };
  return { places, ...cuts, destroy: () => {} };
}

function cannot(): never {
  throw new Error('Network faults are not possible on the loopback interface. Use network namespaces.');
}
