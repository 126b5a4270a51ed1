/** Finds the members of a cluster that a user means by an id or an address. */
import { createHash } from 'node:crypto';
import { lookup } from 'node:dns/promises';
import { isIP, SocketAddress } from 'node:net';
import type { TopologyNode } from '../../topology/index.js';
import { parseNodeAddress } from '../connection/node-address.js';

/** A shorter prefix of an id is more likely to be a typo. */
const MIN_PREFIX_LENGTH = 6;

export interface NamedNodes {
  readonly nodes: readonly TopologyNode[];
  /** True if the name is the prefix of several ids, or a port that several machines use. */
  readonly isAmbiguous: boolean;
}

/**
 * Accepts a node id, the id that CLUSTER NODES shows, a prefix of either, HOST:PORT with or without a bus port or
 * `redis://`, or a port alone. A host alone means all nodes on that machine. A host name that no node announces is
 * resolved. Several nodes can have the same address, if one of them has replaced the others.
 */
export async function namedNodes(members: readonly TopologyNode[], name: string): Promise<NamedNodes> {
  const text = name
    .trim()
    .toLowerCase()
    .replace(/^rediss?:\/\/|[/,]$/g, '');
  const port = Number(/^:?(\d{1,5})$/.exec(text)?.[1]);
  if (port > 0) {
    const nodes = members.filter((node) => node.port === port);
    return { nodes, isAmbiguous: nodes.some(({ host }) => host !== nodes[0].host) };
  }
  const place = placeOf(text);
  const at = (hosts: readonly string[]) =>
    members.filter(
      (node) => hosts.includes(plainHost(node.host)) && (place?.port ?? node.port) === node.port,
    );
  const announced = place === undefined ? [] : at([plainHost(place.host)]);
  if (announced.length > 0) return { nodes: announced, isAmbiguous: false };
  const byId = members.filter(({ node }) => hasId(node, text));
  if (byId.length > 0 || place === undefined) return { nodes: byId, isAmbiguous: byId.length > 1 };
  const isId = /^(n-)?[0-9a-f]+$/.test(text);
  const resolved = isId ? [] : await lookup(place.host, { all: true }).catch(() => []);
  return { nodes: at(resolved.map(({ address }) => plainHost(address))), isAmbiguous: false };
}

function hasId(id: string, text: string): boolean {
  if (text.length < MIN_PREFIX_LENGTH) return id === text;
  const redisId = createHash('sha1').update(`node:${id}`).digest('hex');
  return [id, id.replace(/^n-/, ''), redisId].some((one) => one.startsWith(text));
}

function placeOf(text: string): { readonly host: string; readonly port?: number } | undefined {
  if (isIP(text) !== 0) return { host: text };
  // The bus port does not matter here, so any valid one will do.
  const client = text.replace(/@\d+$/, '');
  const address = parseNodeAddress(`${client}@1`);
  if ('problem' in address) return undefined;
  return /:\d+$/.test(client) ? address : { host: address.host };
}

/** An IPv6 address has many spellings. */
function plainHost(host: string): string {
  return isIP(host) === 6 ? new SocketAddress({ address: host, family: 'ipv6' }).address : host.toLowerCase();
}
