/** Sends the notice that a node has prepared for its supervisor. See cluster/lease/exit-notice.ts. */
import { randomBytes } from 'node:crypto';
import type { ClusterAgent } from '../../cluster/index.js';
import { newIncarnation } from '../../topology/index.js';
import { BusSecurity } from '../bus/bus-security.js';
import { sendOnce } from '../bus/send-once.js';
import type { Envelope } from './agent/worker/agent-message.js';

export type PreparedExitNotice = NonNullable<ClusterAgent['exitNotice']>;

/** Everything that a supervisor needs to report the exit of a node. It is plain data that survives JSON. */
export interface SendableExitNotice extends PreparedExitNotice {
  /** The cluster secret, or an empty string if there is none. */
  readonly secret: string;
  /** The certificate authorities, if the node dials with TLS. */
  readonly ca?: string | undefined;
}

/**
 * Notifies the voters, and resolves within a second. Call it only after the node's process has exited, because the
 * voters will let another node write at once.
 */
export async function sendExitNotice(sendable: SendableExitNotice): Promise<void> {
  const { clusterId: cluster, notice, voters, secret, ca } = sendable;
  // The supervisor uses a name of its own. Under the node's name, it would displace the restarted node's connections.
  const name = `supervisor-${randomBytes(6).toString('hex')}`;
  const security = new BusSecurity(ca === undefined ? { secret } : { secret, busTls: 'dial', tls: { ca } });
  const sender = { name, cluster, security };
  const envelope: Envelope = { life: newIncarnation(1, 0), cluster, body: notice };
  await Promise.all(voters.map((voter) => sendOnce(sender, voter, envelope)));
}
