/** Sends one message to a node's bus from a process that is not a node: it connects, sends the message and hangs up. */
import { randomBytes } from 'node:crypto';
import { hostLookups, lookupOption } from '../../network/index.js';
import type { NodeId, TopologyNode } from '../../topology/index.js';
import { BusError } from './bus-error.js';
import type { BusSecurity } from './bus-security.js';
import { Channel } from './channel.js';
import { FrameType } from './frame.js';
import { Handshake } from './handshake.js';

/** The message is given up after this time. */
const LIMIT_MS = 1_000;

export interface OutsideSender {
  /** The name under which the sender connects. A node accepts only one connection per name at a time. */
  readonly name: NodeId;
  readonly cluster: string;
  readonly security: BusSecurity;
}

/** Resolves when the connection has ended. Like any message on the bus, this one may have been lost. */
export function sendOnce(
  { name, cluster, security }: OutsideSender,
  { node, host, busPort }: Pick<TopologyNode, 'node' | 'host' | 'busPort'>,
  message: object,
): Promise<void> {
  const instance = randomBytes(8).toString('hex');
  const self = { node: name, instance, address: '', cluster, purpose: 'messages', to: node } as const;
  return new Promise((resolve) => {
    const timer = setTimeout(() => channel.close(new BusError('silent')), LIMIT_MS);
    const lookup = lookupOption((one) => hostLookups.lookUp(one, AbortSignal.timeout(LIMIT_MS)));
    const socket = security.connect({ host, port: busPort, lookup });
    const channel: Channel = new Channel(socket, new Handshake('dialer', security, self), {
      opened: () => {
        channel.send(FrameType.MESSAGE, Buffer.from(JSON.stringify(message)));
        channel.end();
      },
      frame: () => {},
      drained: () => {},
      closed: () => {
        clearTimeout(timer);
        resolve();
      },
    });
  });
}
