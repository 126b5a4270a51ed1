/** Parses the reply of a Redis or Valkey cluster to CLUSTER NODES, which has one line for each node. */

export interface NodeLine {
  readonly id: string;
  /** For example, "10.0.0.1:6379@16379". A comma and a host name may follow. */
  readonly address: string;
  /** For example, "myself,master". */
  readonly flags: string;
  /** True for the node that has sent the reply. */
  readonly isOwn: boolean;
  readonly isPrimary: boolean;
  readonly isConnected: boolean;
  /** The config epoch. */
  readonly epoch: number;
  readonly ranges: readonly { readonly first: number; readonly last: number }[];
  /** Only the node's own line lists its migrating slots. `target` is the id of the receiver, unless the node is importing. */
  readonly migrations: readonly { readonly slot: number; readonly target: string | undefined }[];
}

/** The columns are: ID ADDRESS FLAGS PRIMARY PING PONG EPOCH LINK SLOTS... Slots look like 0-92, 94, [93->-ID] or [93-<-ID]. */
export function nodeLines(reply: string): NodeLine[] {
  return reply.split('\n').map((line) => {
    const [id, address = '', flags = '', , , , epoch, link, ...slots] = line.trim().split(' ');
    const ranges = slots.flatMap((word) => {
      const [, first, last = first] = /^(\d+)(?:-(\d+))?$/.exec(word) ?? [];
      return first === undefined ? [] : { first: Number(first), last: Number(last) };
    });
    const migrations = slots.flatMap((word) => {
      const [, slot, target] = /^\[(\d+)-(?:>-(.+)|<-.+)\]$/.exec(word) ?? [];
      return slot === undefined ? [] : { slot: Number(slot), target };
    });
    const [isOwn, isPrimary] = ['myself', 'master'].map((flag) => flags.split(',').includes(flag));
    const isConnected = link === 'connected';
    return {
      id,
      address,
      flags,
      isOwn,
      isPrimary,
      isConnected,
      epoch: Number(epoch) || 0,
      ranges,
      migrations,
    };
  });
}

/** Returns what the node that has sent the reply says about itself. */
export function ownLine(reply: string): NodeLine | undefined {
  return nodeLines(reply).find(({ isOwn }) => isOwn);
}
