/** The banner that `nuthatch start` prints on a terminal. It shows how to connect, and the memory limit. */
import { basename, join, relative } from 'node:path';
import { reachableHost } from '../../admin/connection/node-address.js';
import { counted } from '../../admin/text/wording.js';
import { addressText, readableBytes } from '../../base/index.js';
import { painter } from '../terminal/text-style.js';
import { type BannerRow, bannerRows, cacheRow, clusterClientRows } from './client-examples.js';
import type { MemoryBudget } from './memory-budget.js';

export interface BannerFacts {
  readonly version: string;
  readonly host: string;
  readonly port: number;
  /** The HTTP port of the node, or of the first node of a supervisor. */
  readonly httpPort?: number | undefined;
  /** The configured port, if it was in use and the node listens on another one. */
  readonly takenPort: number | undefined;
  readonly hasPassword: boolean;
  /** True if the node has an ACL file. */
  readonly hasUsers?: boolean;
  readonly budget: MemoryBudget;
  readonly pid: number;
  readonly command: string;
  readonly isOfCluster: boolean;
  readonly speaksTls: boolean;
}

export interface MachineBannerFacts extends Omit<BannerFacts, 'port' | 'takenPort' | 'isOfCluster'> {
  readonly ports: readonly number[];
  /** The address that the first node announces. */
  readonly address: string;
}

export function banner(facts: BannerFacts, color: boolean): string {
  const { bold, dim } = painter(color);
  const { version, host, port, takenPort, budget } = facts;
  const rows: readonly BannerRow[] = [
    ...connectionRows(facts),
    ...httpRows(facts, 1),
    ['memory', `up to ${readableBytes(budget.bytes)}, ${budget.reason} (--max-memory)`],
    ['stop', `Ctrl-C, or kill ${facts.pid}`],
  ];
  const taken = takenPort === undefined ? '' : ` (port ${takenPort} is in use)`;
  const title = `${bold(`Nuthatch ${version}`)} is ready on ${bold(addressText(host, port))}${taken}`;
  return `\n${title}\n\n${bannerRows(rows, dim)}\n`;
}

/** The banner of `nuthatch start --processes`. */
export function machineBanner(facts: MachineBannerFacts, color: boolean): string {
  const { bold, dim } = painter(color);
  const { version, host, ports, address, budget, command } = facts;
  const [port] = ports;
  const share = `${readableBytes(Math.floor(budget.bytes / ports.length))} per node`;
  const rows: readonly BannerRow[] = [
    ...connectionRows({ ...facts, port, takenPort: undefined, isOfCluster: true }),
    [
      'create',
      `${command} cluster init ${facts.speaksTls ? '--tls ' : ''}${address}   # once, with one address per machine`,
    ],
    ...httpRows(facts, ports.length),
    ['memory', `up to ${share} and ${readableBytes(budget.bytes)} in total, ${budget.reason} (--max-memory)`],
    ['stop', `Ctrl-C, or kill ${facts.pid}`],
  ];
  const range = ports.length === 1 ? `port ${port}` : `ports ${port} to ${ports.at(-1)}`;
  const title = `${bold(`Nuthatch ${version}`)} is running ${counted(ports.length, 'cluster node')} on ${bold(`${host}, ${range}`)}`;
  return `\n${title}\n\n${bannerRows(rows, dim)}\n`;
}

function connectionRows(facts: BannerFacts): BannerRow[] {
  const { host, port, hasPassword, command, isOfCluster, speaksTls } = facts;
  const client = reachableHost(host);
  const password = hasPassword && !isOfCluster ? ':PASSWORD@' : '';
  const url = `${speaksTls ? 'rediss' : 'redis'}://${password}${addressText(client, port)}`;
  const tls = speaksTls ? '--tls ' : '';
  const [redisCli, nuthatch] = ['-h', '--host'].map(
    (flag) => `${tls}${client === '127.0.0.1' ? '' : `${flag} ${client} `}-p ${port}`,
  );
  return [
    ['redis-cli', `redis-cli ${isOfCluster ? '-c ' : ''}${redisCli}${hasPassword ? ' --askpass' : ''}`],
    ['shell', `${command} call ${nuthatch} SET key value`],
    ...(isOfCluster
      ? [
          ...clusterClientRows({ url, hasPassword, speaksTls }),
          ['cluster', `${command} cluster status ${nuthatch}`] as const,
        ]
      : [
          cacheRow({ url, speaksTls, hasPassword: false }),
          ['ioredis', `new Redis('${url}')`] as const,
          ['node-redis', `createClient({ url: '${url}' })`] as const,
        ]),
    ...(facts.hasUsers === true
      ? [
          [
            'users',
            'Log in with --user NAME --password PASSWORD, or put NAME:PASSWORD@ into the URL.',
          ] as const,
        ]
      : []),
  ];
}

function httpRows(
  { host, httpPort }: Pick<BannerFacts, 'host' | 'httpPort'>,
  nodeCount: number,
): BannerRow[] {
  if (httpPort === undefined) return [];
  const origin = `http://${addressText(reachableHost(host), httpPort)}`;
  const others = nodeCount === 1 ? '' : ` (ports ${httpPort} to ${httpPort + nodeCount - 1})`;
  return [
    ['metrics', `${origin}/metrics${others}`],
    ['readiness', `${origin}/readyz`],
  ];
}

/** Returns the command that runs `program` from the directory `folder`, such as "npx nuthatch". */
export function commandName(program: string, folder: string): string {
  if (basename(program) !== 'nuthatch') return `node ${relative(folder, program)}`;
  return program.includes(join('node_modules', '.bin')) ? 'npx nuthatch' : 'nuthatch';
}
