/** Finds free ports for the nodes. Each node needs a client port, and a bus port that is 10,000 higher. */
import { createServer } from 'node:net';
import { BUS_PORT_OFFSET, MAX_PORT } from '../../base/index.js';

const MAX_TRIES = 1000;
/** The highest client port whose bus port is still a valid port. */
export const LAST_PORT = MAX_PORT - BUS_PORT_OFFSET;

export interface TakenPort {
  readonly port: number;
  /** The port that is in use, which is either `port` or its bus port. */
  readonly taken: number;
}

/** Checks `count` consecutive ports and their bus ports. Returns the last one in use, or undefined if all are free. */
export async function takenPort(host: string, first: number, count: number): Promise<TakenPort | undefined> {
  for (let port = first + count - 1; port >= first; port--) {
    for (const one of [port, port + BUS_PORT_OFFSET])
      if (!(await isFree(host, one))) return { port, taken: one };
  }
  return undefined;
}

/** Searches upward from `first` for `count` consecutive free ports. Returns the lowest of them, or undefined. */
export async function freeRow(host: string, first: number, count: number): Promise<number | undefined> {
  let start = first;
  for (let tries = 0; tries < MAX_TRIES && start + count - 1 <= LAST_PORT; tries++) {
    const found = await takenPort(host, start, count);
    if (found === undefined) return start;
    start = found.port + 1;
  }
  return undefined;
}

/** Only EADDRINUSE counts as not free. The node will run into any other error too, and will report it. */
export function isFree(host: string, port: number): Promise<boolean> {
  return new Promise((resolve) => {
    const server = createServer();
    server.once('error', (error: NodeJS.ErrnoException) => resolve(error.code !== 'EADDRINUSE'));
    server.listen({ host, port }, () => server.close(() => resolve(true)));
  });
}
