/**
 * Lets a supervisor report the exit of its child to the voters, so that a failover need not wait for the write lease to
 * expire. The two processes talk over their IPC channel:
 *
 *   child ── OFFER ──────────────> supervisor     when the node has started
 *   child <── ACCEPT ───────────── supervisor
 *   child ── prepared notice ────> supervisor     now, and after each new topology
 *   child exits                    supervisor ──> voters
 *
 * The prepared notice includes the cluster secret. The child waits for ACCEPT so that it never passes the secret to
 * another kind of parent, such as a process manager.
 */
import type { ChildProcess } from 'node:child_process';
import {
  followExitNotice,
  type RunningNode,
  type SendableExitNotice,
  sendExitNotice,
} from '../server/index.js';

const OFFER = 'nuthatch: exit notices offered';
const ACCEPT = 'nuthatch: exit notices accepted';
const PREPARED = 'nuthatch: exit notice';

interface PreparedMessage {
  readonly kind: typeof PREPARED;
  /** The process in which the node runs. */
  readonly pid: number;
  readonly sendable: SendableExitNotice;
}

/** The supervisor's side. Call it right after spawning a node with an IPC channel. */
export function reportExitOf(child: ChildProcess): void {
  let sendable: SendableExitNotice | undefined;
  child.on('message', (message) => {
    // The empty callback swallows the error that occurs if the process has already exited.
    if (message === OFFER) child.send(ACCEPT, () => {});
    // If the child only relays the messages of another process, its exit proves nothing about the node.
    else if (isPrepared(message) && message.pid === child.pid) sendable = message.sendable;
  });
  child.once('exit', () => {
    if (sendable !== undefined) void sendExitNotice(sendable);
  });
}

/** The child's side. It does nothing for a standalone node, or without an IPC channel. */
export function informSupervisor(node: RunningNode): void {
  if (node.cluster === undefined || process.channel === undefined) return;
  const send = (message: typeof OFFER | PreparedMessage) => process.send?.(message, () => {});
  process.on('message', (message) => {
    if (message === ACCEPT)
      followExitNotice(node, (sendable) => send({ kind: PREPARED, pid: process.pid, sendable }));
  });
  // The channel must not keep the process alive.
  process.channel.unref();
  send(OFFER);
}

function isPrepared(message: unknown): message is PreparedMessage {
  return (message as Partial<PreparedMessage> | null)?.kind === PREPARED;
}
