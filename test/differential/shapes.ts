/** Compares the facts that both servers return for COMMAND and INFO. */
import { allCommandSpecs } from '#layers/resp';
import { RawConnection } from '../harness/connection.js';
import type { Plain } from '../harness/frames.js';
import type { TestServer } from '../harness/servers.js';
import { commandEntries } from './arity.js';

/** Commands and subcommands which Redis 7.0 does not have; their replies are in `golden/newer.txt` or in unit tests. */
const newerCommands =
  /^(client\|no-touch|client\|setinfo|cluster\|myshardid|delifeq|hp?ttl|hotkeys(\|(get|help|reset|start|stop))?)$/;

/** The names of our own commands. */
const ownCommands =
  /^(lease\.|cluster\|(addshards|handover|init|recover|removenode|removeshards|status|topology)$|hotkeys\|top$)/;

/** The differences between the replies to COMMAND, as lines `command: fact redis -> ours`. */
export async function commandDifferences(redis: TestServer, node: TestServer): Promise<string[]> {
  const [theirs, ours] = [await commandEntries(redis), await commandEntries(node)];
  const differences: string[] = [];
  for (const [name, entry] of ours) {
    const other = theirs.get(name);
    if (!other) {
      if (!newerCommands.test(name) && !ownCommands.test(name))
        differences.push(`${name}: Redis has no such command`);
      continue;
    }
    for (const [index, fact] of facts.entries()) {
      const [a, b] = [comparable(fact, other[index]), comparable(fact, entry[index])];
      // Redis 7.2 has added the option WITHSCORE.
      if (fact === 'arity' && /^z(rev)?rank$/.test(name) && entry[index] === '-3') continue;
      if (a !== b) differences.push(`${name}: ${fact} ${a} -> ${b}`);
    }
    if (entry.length !== other.length)
      differences.push(`${name}: ${other.length} -> ${entry.length} elements`);
  }
  return differences;
}

/**
 * What COMMAND DOCS says about the commands on collections, without free text, the names of arguments, and the
 * commands whose options differ on purpose.
 */
export async function collectionDocs(server: TestServer): Promise<Record<string, string>> {
  const connection = await RawConnection.open(server.port);
  const docs: Record<string, string> = {};
  for (const { name, group } of allCommandSpecs) {
    if (!['hash', 'set', 'sorted-set'].includes(group) || newerCommands.test(name)) continue;
    if (['hscan', 'zrange', 'zrank', 'zrevrank'].includes(name)) continue;
    docs[name] = outline(((await connection.call('COMMAND', 'DOCS', name)) as Plain[])[1]);
  }
  connection.close();
  return docs;
}

function outline(map: Plain): string {
  const items = map as Plain[];
  const field = (name: string) => items.find((_, i) => i % 2 === 1 && items[i - 1] === name) ?? [];
  const names = items.includes('group')
    ? ['group', 'since', 'deprecated_since']
    : ['type', 'token', 'flags', 'key_spec_index'];
  return `(${[...names.flatMap(field), ...(field('arguments') as Plain[]).map(outline)].join(' ')})`;
}

const facts = [
  'name',
  'arity',
  'flags',
  'first key',
  'last key',
  'step',
  'categories',
  'tips',
  'key specs',
] as const;

function comparable(fact: (typeof facts)[number], value: Plain): string {
  if (Array.isArray(value) && (fact === 'flags' || fact === 'categories' || fact === 'tips')) {
    return JSON.stringify([...value].sort());
  }
  // Notes are free text, which may differ.
  if (fact === 'key specs') return JSON.stringify(value).replace(/"notes","[^"]*",/g, '');
  return JSON.stringify(value);
}

/** Fields that clients, tools and exporters read, which must exist. */
export const requiredInfoFields: Readonly<Record<string, string>> = {
  Server: 'redis_version redis_mode run_id tcp_port uptime_in_seconds process_id nuthatch_version',
  Clients: 'connected_clients blocked_clients maxclients',
  Memory: 'used_memory used_memory_rss maxmemory maxmemory_policy mem_fragmentation_ratio',
  Persistence: 'loading',
  Stats:
    'total_connections_received total_commands_processed instantaneous_ops_per_sec keyspace_hits keyspace_misses expired_keys evicted_keys',
  Replication: 'role connected_slaves master_replid master_repl_offset',
  Cluster: 'cluster_enabled',
};

/** INFO as sections of fields. */
export async function infoSections(
  server: TestServer,
  ...args: string[]
): Promise<Map<string, Map<string, string>>> {
  const connection = await RawConnection.open(server.port);
  const text = (await connection.call('INFO', ...args)) as string;
  connection.close();
  const sections = new Map<string, Map<string, string>>();
  let fields = new Map<string, string>();
  for (const line of text.split('\r\n')) {
    if (line.startsWith('# ')) sections.set(line.slice(2), (fields = new Map()));
    const colon = line.indexOf(':');
    if (colon > 0) fields.set(line.slice(0, colon), line.slice(colon + 1));
  }
  return sections;
}

/** Fields whose values have another type than in Redis, as lines `field: redis -> ours`. */
export function infoDifferences(
  redis: Map<string, Map<string, string>>,
  node: Map<string, Map<string, string>>,
): string[] {
  const differences: string[] = [];
  for (const [section, fields] of node) {
    for (const [field, value] of fields) {
      const other = redis.get(section)?.get(field);
      if (other === undefined || other === '' || value === '' || kindOf(other) === kindOf(value)) continue;
      differences.push(`${section} ${field}: ${other} -> ${value}`);
    }
  }
  return differences;
}

function kindOf(value: string): string {
  if (/^-?\d+$/.test(value)) return 'integer';
  if (/^-?\d+\.\d+$/.test(value)) return 'fraction';
  if (/^-?\d+(\.\d+)?[BKMGT]$/.test(value)) return 'size';
  if (/^-?\d+(\.\d+)?%$/.test(value)) return 'percentage';
  return value.includes('=') ? value.replace(/=[^,]*/g, '=') : 'text';
}
