/**
 * Reads a few keys of a cluster so often that their primary considers them as hot. Clients without near caches then read
 * them from replicas, too. Every HOT_MS other keys take their place, so some are always becoming hot or cooling down.
 */
import { connect } from 'node:net';
import type { NodeAddress } from '../chaos/links.js';
import { pause } from '../chaos/real-cluster.js';
import { encodeRequest } from '../harness/frames.js';
import { nameOf } from './operations.js';

const HOT_KEYS = 4;
/** A key is cold when it has been read less for 10 s. */
const HOT_MS = 15_000;
/** Four times as many as a hot key needs, at short intervals: it must be read much all the time. */
const READS = 100;
const READ_MS = 50;
const AGAIN_MS = 250;

/** `keys`: their number. Resolves when `isOver`. */
export async function heat(
  nodes: readonly NodeAddress[],
  password: string,
  keys: number,
  isOver: () => boolean,
): Promise<void> {
  const heatAt = async ({ host, port }: NodeAddress): Promise<void> => {
    while (!isOver()) {
      const socket = connect({ host, port });
      // Nodes that do not serve a key refuse it, and some do not run.
      socket.on('error', () => {});
      socket.resume();
      socket.write(encodeRequest(['AUTH', password]));
      while (!isOver() && !socket.destroyed) {
        const first = HOT_KEYS * Math.floor(performance.now() / HOT_MS);
        for (let i = 0; i < HOT_KEYS && !socket.writableNeedDrain; i++)
          socket.write(encodeRequest(['MGET', ...Array<string>(READS).fill(nameOf((first + i) % keys))]));
        await pause(READ_MS);
      }
      socket.destroy();
      await pause(AGAIN_MS);
    }
  };
  await Promise.all(nodes.map(heatAt));
}
