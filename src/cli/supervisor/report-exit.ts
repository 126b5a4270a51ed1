/**
 * Lets a supervisor report the exit of its child to the voters, so that a failover need not wait for the write lease to
 * expire. After each new topology or reload, the child prepares the notice and sends it to the supervisor over their
 * IPC channel. The supervisor keeps the newest notice, and sends it when the child has exited.
 */
import type { ChildProcess } from 'node:child_process';
import {
  followExitNotice,
  type RunningNode,
  type SendableExitNotice,
  sendExitNotice,
} from '../../server/index.js';

interface PreparedMessage {
  readonly kind: 'exit-notice';
  /** The process in which the node runs. */
  readonly pid: number;
  readonly sendable: SendableExitNotice;
}

/** The supervisor's side. Call it right after spawning a node with an IPC channel. */
export function reportExitOf(child: ChildProcess): void {
  let sendable: SendableExitNotice | undefined;
  child.on('message', (message: PreparedMessage) => {
    // If the child only relays the messages of another process, its exit proves nothing about the node.
    if (message.kind === 'exit-notice' && message.pid === child.pid) sendable = message.sendable;
  });
  child.once('exit', () => {
    if (sendable !== undefined) void sendExitNotice(sendable);
  });
}

/** The child's side. The notice includes the cluster secret, so call this only if the parent is a supervisor. */
export function informSupervisor(node: RunningNode): void {
  followExitNotice(node, (sendable) => {
    const message: PreparedMessage = { kind: 'exit-notice', pid: process.pid, sendable };
    // The empty callback swallows the error that occurs if the supervisor has exited.
    process.send?.(message, () => {});
  });
}
