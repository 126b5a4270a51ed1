/** The findings that follow from the INFO of each node. They also apply to a standalone node. */
import { commandTable } from '../../resp/index.js';
import { EXPIRY_WARNING_DAYS, FULL_COLLECTION_REMEDY, OUT_OF_MEMORY_REMEDY } from '../../server/index.js';
import { escaped } from '../text/safe-text.js';
import { counted, listed } from '../text/wording.js';
import type { NodeReport } from '../view/cluster-view.js';
import { delayingClients } from './delaying-clients.js';
import type { Finding } from './finding.js';
import { floodingPrefixes } from './flooding-prefix.js';

/** The sections of INFO that these findings need. */
export const NODE_SECTIONS = ['server', 'stats', 'unsupported', 'delays', 'eviction', 'prefixes'];

/** A restart or a dropped line of the log is reported for this long, as it is by the alerts. */
const RECENT_SECONDS = 600;
const UNSUPPORTED = 'unsupported_';

type Node = Pick<NodeReport, 'address' | 'infoFields'>;

interface Check extends Pick<Finding, 'kind' | 'level' | 'remedy'> {
  readonly label: string;
  /** `field` returns a number from the INFO of one node, or NaN if the node lacks it. */
  applies(field: (name: string) => number): boolean;
  /** `values` returns a field of each affected node. */
  what(nodes: string, values: (name: string) => number[], affected: readonly Node[]): string;
}

const checks: readonly Check[] = [
  {
    kind: 'reload-refused',
    level: 'wrong',
    label: 'Reload refused',
    applies: (field) => field('reload_refused') === 1,
    what: (nodes) =>
      `The last reload of the settings was refused on ${nodes}. The previous users, passwords and certificates still apply, and a node that restarts may be unable to start`,
    remedy:
      'Run `nuthatch start --check` with the same settings, correct what it reports, and send SIGHUP to `nuthatch start`',
  },
  {
    kind: 'restarted',
    level: 'risky',
    label: 'Restarted',
    applies: (field) => field('supervisor_restarts') > 0 && field('uptime_in_seconds') < RECENT_SECONDS,
    what: (nodes, values) =>
      `${nodes} crashed or hung within the last ${RECENT_SECONDS / 60} minutes, and had to be restarted by the supervisor (${counted(sum(values('supervisor_restarts')), 'restart')} in total)`,
    remedy: "Read the supervisor's log for the cause, and check that the machine has enough memory",
  },
  {
    kind: 'log-not-written',
    level: 'risky',
    label: 'Log not written',
    applies: (field) => secondsUntil(field, 'last_log_drop_time') > -RECENT_SECONDS,
    what: (nodes, values) =>
      `The log of ${nodes} could not be written recently, and has lost ${counted(sum(values('dropped_log_lines')), 'line')}`,
    remedy:
      'Free some space on the disk of the log, or check the program that reads it. Clients are not affected',
  },
  {
    kind: 'scripts-stopped',
    level: 'risky',
    label: 'Scripts stopped',
    applies: (field) => field('stopped_scripts') > 0,
    what: (nodes, values) =>
      `${counted(sum(values('stopped_scripts')), 'script')} exceeded a limit on ${nodes}. A script that is stopped may have done only some of its writes`,
    remedy:
      'The error that the client received names the script and the limit. Make the script do less work, and then clear this finding with CONFIG RESETSTAT on each of these nodes',
  },
  {
    kind: 'sets-evicted',
    level: 'risky',
    label: 'Sets evicted',
    applies: (field) => field('evicted_sets') + field('evicted_sorted_sets') > 0,
    what: (nodes, values) =>
      `${nodes} evicted ${setsCounted(sum(values('evicted_sets')), sum(values('evicted_sorted_sets')))}. If a package lists the keys of a tag in such a set, invalidating that tag can now leave stale values, without any error. The tags of Nuthatch's own library are not affected`,
    remedy:
      'A node keeps sets in up to half of its memory. If you use such a package, raise --max-memory, or prune its tag sets. Then clear its whole cache once. CONFIG RESETSTAT on each of these nodes clears this finding',
  },
  {
    kind: 'out-of-memory',
    level: 'wrong',
    label: 'Out of memory',
    applies: (field) => field('refused_writes_out_of_memory') > 0,
    what: (nodes, values) =>
      `${nodes} refused ${counted(sum(values('refused_writes_out_of_memory')), 'write')} for lack of memory, because volatile-lru evicts only keys that have a TTL`,
    remedy: `${OUT_OF_MEMORY_REMEDY}. CONFIG RESETSTAT on each of these nodes clears this finding`,
  },
  {
    kind: 'collection-full',
    level: 'wrong',
    label: 'Collection full',
    applies: (field) => field('refused_writes_full_collection') > 0,
    what: (nodes, values, affected) =>
      `${nodes} refused ${counted(sum(values('refused_writes_full_collection')), 'write')}, because a hash, a set or a sorted set has reached its size limit. ${fullCollections(affected)}`,
    remedy: `${FULL_COLLECTION_REMEDY}. CONFIG RESETSTAT on each of these nodes clears this finding`,
  },
  {
    kind: 'certificate-expired',
    level: 'wrong',
    label: 'Certificate expired',
    applies: (field) => daysLeft(field) < 0,
    what: (nodes, values) =>
      `The certificate of ${nodes}, or another one in its chain, expired on ${expiryDate(values)}, so new TLS connections fail`,
    remedy: 'Replace the certificate and its chain, and reload',
  },
  {
    kind: 'certificate-expiring',
    level: 'risky',
    label: 'Certificate expiring',
    applies: (field) =>
      daysLeft(field) >= 0 && daysLeft(field) < EXPIRY_WARNING_DAYS && field('tls_chain_expires_first') === 0,
    what: (nodes, values) => `The certificate of ${nodes} expires on ${expiryDate(values)}`,
    remedy: 'Renew the certificate, and reload',
  },
  {
    kind: 'certificate-cut-short',
    level: 'risky',
    label: 'Chain expires first',
    applies: (field) => daysLeft(field) >= 0 && field('tls_chain_expires_first') === 1,
    what: (nodes, values) =>
      `An intermediate or root certificate of ${nodes} expires on ${expiryDate(values)}, before the node's own. New TLS connections will fail from then on`,
    remedy: 'Put the renewed certificate of that authority into --tls-cert or --tls-ca, and reload',
  },
  {
    kind: 'certificate-unusable',
    level: 'wrong',
    label: 'Certificate unusable',
    applies: (field) => field('tls_certificate_unusable') === 1,
    what: (nodes) =>
      `The certificate of ${nodes} is not valid yet, or was not issued for a server, so new TLS connections fail`,
    remedy: 'Check the clock, or issue a certificate with the extended key usage serverAuth and reload',
  },
  {
    kind: 'certificate-lacks-address',
    level: 'risky',
    label: 'Wrong certificate',
    applies: (field) => field('tls_covers_announced_host') === 0,
    what: (nodes) =>
      `The certificate of ${nodes} does not list the announced address, so clients that check this address cannot open new connections`,
    remedy: 'Issue a certificate that lists the address, and reload',
  },
];

/** Nodes with the same fault share one finding. */
export function nodeFindings(nodes: readonly Node[]): Finding[] {
  const findings = checks.flatMap(({ kind, level, label, remedy, applies, what }): Finding[] => {
    const affected = nodes.filter((node) => applies((name) => numberIn(node, name)));
    if (affected.length === 0) return [];
    const addresses = affected.map(({ address }) => address);
    const text = what(listed(addresses), (name) => affected.map((node) => numberIn(node, name)), affected);
    return [{ kind, level, what: text, remedy, nodes: { addresses, label } }];
  });
  return [...findings, ...floodingPrefixes(nodes), ...delayingClients(nodes), ...unsupportedCommands(nodes)];
}

function unsupportedCommands(nodes: readonly Node[]): Finding[] {
  const calls = new Map<string, number>();
  for (const { infoFields = [] } of nodes)
    for (const [field, value] of infoFields) {
      if (!field.startsWith(UNSUPPORTED)) continue;
      const name = field
        .slice(UNSUPPORTED.length)
        .replace(/[^\w.-]/g, ' ')
        .toUpperCase();
      calls.set(name, (calls.get(name) ?? 0) + Number(/calls=(\d+)/.exec(value)?.[1] ?? 0));
    }
  if (calls.size === 0) return [];
  const names = [...calls].sort((a, b) => b[1] - a[1]).map(([name, n]) => `${name} (${counted(n, 'call')})`);
  const needsUpgrade = [...calls.keys()].every((called) =>
    commandTable.some(({ name }) => name.toUpperCase() === called),
  );
  return [
    {
      kind: 'unsupported-commands',
      level: 'risky',
      what: `Clients have sent commands of Redis that ${needsUpgrade ? 'an earlier build of ' : ''}Nuthatch does not have: ${listed(names)}. Some packages ignore the error, and then fail silently`,
      remedy: needsUpgrade
        ? 'Upgrade all nodes, as docs/server/upgrading.md describes'
        : 'Find the package that sends them, as docs/server/compatibility.md describes, and keep it on Redis. CONFIG RESETSTAT on each node clears this finding',
    },
  ];
}

function numberIn({ infoFields }: Node, name: string): number {
  return Number(infoFields?.get(name));
}

/** Uses the node's own clock, which may differ from that of this machine. */
function secondsUntil(field: (name: string) => number, name: string): number {
  return field(name) - field('server_time_usec') / 1e6;
}

function daysLeft(field: (name: string) => number): number {
  return secondsUntil(field, 'tls_expiry_time') / 86_400;
}

function expiryDate(values: (name: string) => number[]): string {
  return new Date(1000 * Math.min(...values('tls_expiry_time'))).toUTCString();
}

function sum(values: readonly number[]): number {
  return values.reduce((total, value) => total + value, 0);
}

function fullCollections(nodes: readonly Node[]): string {
  const keys = nodes.flatMap(({ infoFields }) => infoFields?.get('last_full_collection') || []);
  if (keys.length === 0) return "The node's log names the key";
  // The dashboard would show the text between two backticks as code.
  return `Most recently, that was ${escaped(listed(keys)).replaceAll('`', '\\x60')}`;
}

function setsCounted(sets: number, sortedSets: number): string {
  const unlessZero = (count: number, noun: string): string[] => (count === 0 ? [] : [counted(count, noun)]);
  return listed([...unlessZero(sets, 'set'), ...unlessZero(sortedSets, 'sorted set')]);
}
