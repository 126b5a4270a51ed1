import type { NodeId } from '../../topology/index.js';
import type { MessageStreams } from './message-streams.js';

/** The stream to or from another node. */
interface StreamStatus {
  readonly node: NodeId;
  readonly direction: 'to' | 'from';
  readonly isOpen: boolean;
  /** The bytes that wait to be sent, or that have arrived of an incomplete message. */
  readonly queuedBytes: number;
}

export function statusesOf(streams: MessageStreams): StreamStatus[] {
  const to = Array.from(streams['senders'], ([node, sender]): StreamStatus => {
    return {
      node,
      direction: 'to',
      isOpen: sender['stream'] !== undefined,
      queuedBytes: sender['queuedBytes'],
    };
  });
  const from = Array.from(streams['receivers'], ([node, { reader, life }]): StreamStatus => {
    return { node, direction: 'from', isOpen: life !== undefined, queuedBytes: reader.partialBytes };
  });
  return [...to, ...from];
}
