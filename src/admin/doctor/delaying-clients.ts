/** The finding about clients that delay the deletes of others. Nodes list them in `INFO delays`. */
import { readableSeconds } from '../../base/index.js';
import { CLIENT_NAME_ADVICE, DELETE_DELAY_REMEDY } from '../../server/index.js';
import { escaped } from '../text/safe-text.js';
import { counted, listed } from '../text/wording.js';
import type { NodeReport } from '../view/cluster-view.js';
import type { Finding } from './finding.js';

const ENTRY = /^delays=(\d+),total_ms=(\d+),seconds_ago=(\d+),connected=([01])(?:,addr=([^,]+),name=(.*))?$/;

/** One connection of a client to one node. */
interface Entry {
  readonly node: string;
  readonly delays: number;
  readonly totalMs: number;
  readonly secondsAgo: number;
  readonly isConnected: boolean;
  /** This field and the next are undefined unless the user may run CLIENT LIST. */
  readonly address: string | undefined;
  readonly name: string | undefined;
}

export function delayingClients(nodes: readonly Pick<NodeReport, 'address' | 'infoFields'>[]): Finding[] {
  const entries = nodes.flatMap(entriesOf).sort((a, b) => a.secondsAgo - b.secondsAgo);
  if (entries.length === 0) return [];
  // A process has a connection to each node, and gets another port whenever it reconnects or restarts.
  const byClient = new Map<string, Entry[]>();
  for (const entry of entries) {
    const key = `${entry.name} ${entry.address?.replace(/:\d+$/, '')}`;
    byClient.set(key, [...(byClient.get(key) ?? []), entry]);
  }
  const clients = [...byClient.values()].sort((a, b) => total(b, 'totalMs') - total(a, 'totalMs'));
  const places = [...new Set(entries.map(({ node }) => node))];
  const remedies = [DELETE_DELAY_REMEDY];
  if (entries.some(({ name }) => name === '')) remedies.push(CLIENT_NAME_ADVICE);
  if (entries.some(({ name }) => name === undefined))
    remedies.push("To see which client it is, read the node's log, or add `+client|list` to your ACL rules");
  return [
    {
      kind: 'deletes-delayed',
      level: 'risky',
      what: `Deletes on ${listed(places)} have had to wait for the near cache of ${listed(clients.map(described))}`,
      remedy: remedies.join('. '),
    },
  ];
}

function entriesOf({ address: node, infoFields }: Pick<NodeReport, 'address' | 'infoFields'>): Entry[] {
  return [...(infoFields ?? [])].flatMap(([field, value]) => {
    const match = field.startsWith('delaying_client_') ? ENTRY.exec(value) : null;
    if (match === null) return [];
    const [delays, totalMs, secondsAgo, connected] = match.slice(1, 5).map(Number);
    const [address, name] = match.slice(5);
    return [{ node, delays, totalMs, secondsAgo, isConnected: connected === 1, address, name }];
  });
}

/** Takes the connections that have the same name and host, with the most recent delay first. */
function described(connections: readonly Entry[]): string {
  const [{ name, address, secondsAgo, isConnected }] = connections;
  const who = name ? `the client ${JSON.stringify(name)}` : 'an unnamed client';
  const facts = [
    `${counted(total(connections, 'delays'), 'time')}${connections.length > 1 ? ` on ${connections.length} connections` : ''}`,
    `${readableSeconds(total(connections, 'totalMs'))} in total`,
    `most recently ${secondsAgo} s ago`,
    ...(isConnected ? [] : ['now disconnected']),
  ];
  // The dashboard would show the text between two backticks as code.
  const shown =
    address === undefined ? 'a client' : escaped(`${who} at ${address}`).replaceAll('`', '\\u0060');
  return `${shown} (${facts.join(', ')})`;
}

function total(entries: readonly Entry[], field: 'delays' | 'totalMs'): number {
  return entries.reduce((sum, entry) => sum + entry[field], 0);
}
