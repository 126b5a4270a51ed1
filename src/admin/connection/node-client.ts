/** Sends commands to one node, each with a deadline for its reply. */
import type { HostPort } from '../../base/index.js';
import { type Reply, ReplyError } from '../../resp/index.js';
import { connectTo, type Login } from './greeting.js';
import { reachableHost } from './node-address.js';
import type { NodeConnection, NodeTarget } from './node-connection.js';
import { RefusedError } from './node-errors.js';

/** A node counts as not answering if connecting to it, or one of its replies, takes longer than this. */
const TIMEOUT_MS = 2000;

export type AskedNode = NodeTarget & Login;

/** The credentials and the TLS settings, which are the same for all nodes of a cluster. */
export type Access = Omit<AskedNode, 'host' | 'port'>;

/** Returns the node at `place`, with the credentials of `asked`. Without a place, it returns the same node. */
export function nodeAt(asked: AskedNode, place: HostPort = asked): AskedNode {
  return { ...asked, host: reachableHost(place.host), port: place.port };
}

/** Rejects with a ConnectionError or a GreetingError. */
export function connectToNode(node: AskedNode): Promise<NodeConnection> {
  return connectTo({ ...node, db: 0, resp: 2 }, TIMEOUT_MS);
}

/** Connects to a node, calls `use`, and closes the connection. */
export async function withNode<T>(node: AskedNode, use: (client: NodeConnection) => Promise<T>): Promise<T> {
  const client = await connectToNode(node);
  try {
    return await use(client);
  } finally {
    client.close();
  }
}

/** Rejects with a RefusedError for an error reply, and with a ConnectionError when no reply comes. */
export async function ask(
  node: NodeConnection,
  words: readonly string[],
  timeoutMs = TIMEOUT_MS,
): Promise<Reply> {
  node.send(words.map((word) => Buffer.from(word)));
  const reply = await node.next(timeoutMs);
  if (!(reply instanceof ReplyError)) return reply;
  throw new RefusedError(node.address, words.slice(0, 2).join(' '), reply);
}

/** Like `ask`, but returns the reply as a string, or undefined if the reply has another type. */
export async function askText(node: NodeConnection, words: readonly string[]): Promise<string | undefined> {
  const reply = await ask(node, words);
  if (reply instanceof Uint8Array) return Buffer.from(reply).toString('utf8');
  return typeof reply === 'string' ? reply : undefined;
}
