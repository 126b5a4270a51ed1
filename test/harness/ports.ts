/**
 * Finds free ports, and reserves them until this process exits. Without a reservation, two test processes could pick the
 * same port before either server has started, or while one of them is being restarted.
 *
 * To reserve a TCP port, this process binds the UDP port with the same number. Only one process can do that, it does not
 * get in the way of the server, and the operating system releases the port even after a crash.
 *
 *   20,000 to 22,699   cluster nodes, whose default bus ports are 30,000 to 32,699
 *   23,000 to 25,999   single ports
 *   26,379 and higher  the deployment tests, which have loopback addresses of their own
 *   32,768 and higher  Linux assigns these ports by itself, so any program may take them
 */
import { randomInt } from 'node:crypto';
import { createSocket, type Socket } from 'node:dgram';
import { type EventEmitter, once } from 'node:events';
import { createServer } from 'node:net';

/** By default, the cluster bus of Nuthatch, Redis and Valkey listens this far above the port for clients. */
export const BUS_PORT_OFFSET = 10_000;

const HOST = '127.0.0.1';
const CLUSTER_PORTS = { from: 20_000, to: 22_700 };
const SINGLE_PORTS = { from: 23_000, to: 26_000 };
const MAX_ATTEMPTS = 1_000;

/** Reserves a port on which nothing listens. */
export function freePort(): Promise<number> {
  return reserveAny(SINGLE_PORTS.from, SINGLE_PORTS.to, [0]);
}

/** Reserves `count` consecutive ports along with their default bus ports, and returns the first one. */
export function freeClusterPorts(count = 1): Promise<number> {
  const offsets = Array.from({ length: count }, (_, i) => [i, i + BUS_PORT_OFFSET]).flat();
  return reserveAny(CLUSTER_PORTS.from, CLUSTER_PORTS.to - count, offsets);
}

/** Returns true if nothing listens on the port, whether or not it is reserved. */
export async function isPortFree(port: number): Promise<boolean> {
  const server = createServer().listen(port, HOST);
  if (!(await isBound(server))) return false;
  await once(server.close(), 'close');
  return true;
}

/** Picks a port from a range such that the ports at all `offsets` from it can be reserved. */
async function reserveAny(from: number, to: number, offsets: readonly number[]): Promise<number> {
  for (let attempt = 0; attempt < MAX_ATTEMPTS; attempt++) {
    const first = randomInt(from, to);
    const reservations = await Promise.all(offsets.map((offset) => reserve(first + offset)));
    if (!reservations.includes(undefined)) return first;
    for (const reservation of reservations) reservation?.close();
  }
  throw new Error(`There are not enough free ports from ${from} to ${to}. Stop some other tests or servers.`);
}

async function reserve(port: number): Promise<Socket | undefined> {
  const socket = createSocket('udp4').bind(port, HOST);
  if ((await isBound(socket)) && (await isPortFree(port))) return socket.unref();
  socket.close();
  return undefined;
}

async function isBound(socket: EventEmitter): Promise<boolean> {
  try {
    await once(socket, 'listening');
    return true;
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'EADDRINUSE') return false;
    throw error;
  }
}
