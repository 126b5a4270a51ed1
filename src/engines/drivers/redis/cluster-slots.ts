/** Parses the reply of a Redis or Valkey cluster to CLUSTER SLOTS. */
import { type Reply, ReplyMap } from '../../../resp/index.js';
import { ClientError } from '../../errors/errors.js';

/** Redis sends this as the host if the cluster announces host names, but the node has no host name. */
export const NAMELESS = '?';

export interface SlotNode {
  readonly id: string;
  readonly host: string;
  readonly port: number;
}

export interface SlotCopies {
  readonly first: number;
  readonly last: number;
  /** The primary, followed by its replicas. An element is undefined if the address of that node is unknown. */
  readonly copies: readonly (SlotNode | undefined)[];
}

/**
 * Parses a reply to CLUSTER SLOTS, and sorts the ranges by slot. `host` is the host of the node that sent the reply.
 *
 * @throws {ClientError} If the reply is invalid.
 */
export function slotRanges(slots: Reply<string>, host: string): SlotCopies[] {
  const ranges = entriesOf(slots).map(([first, last, ...copies]) => ({
    first: Number(first),
    last: Number(last),
    copies: copies.map((copy) => readNode(copy, host)),
  }));
  return ranges.sort((a, b) => a.first - b.first);
}

function entriesOf(slots: Reply<string>): Reply<string>[][] {
  const isList = Array.isArray(slots) && slots.every((entry) => Array.isArray(entry) && entry.length > 2);
  if (isList) return slots as Reply<string>[][];
  throw new ClientError(
    'PROTOCOL',
    'The reply to CLUSTER SLOTS is not a list of slot ranges with their nodes.',
  );
}

/**
 * Reads an entry such as ['10.0.0.1', 6379, ID, { hostname: 'a.example' }]. An empty or null host stands for the
 * host of the node that sent the reply. Returns undefined if the address is unknown.
 */
function readNode(entry: Reply<string>, answering: string): SlotNode | undefined {
  if (!Array.isArray(entry)) return undefined;
  const [endpoint, port, id, more] = entry;
  const named = endpoint === null || endpoint === '' ? answering : String(endpoint);
  const host = named === NAMELESS ? otherAddress(more) : named;
  if (host === undefined || !(Number(port) > 0)) return undefined;
  return { id: String(id), host, port: Number(port) };
}

function otherAddress(more: Reply<string> | undefined): string | undefined {
  const items = more instanceof ReplyMap ? more.items : Array.isArray(more) ? more : [];
  const at = items.indexOf('ip');
  return at < 0 ? undefined : String(items[at + 1]);
}
