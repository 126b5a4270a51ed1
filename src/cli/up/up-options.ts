/** Reads the options of `nuthatch up`, and derives the command line of each node from them. */

import { DEFAULT_PORT } from '../../admin/connection/node-address.js';
import type { NodeTls } from '../../admin/connection/node-connection.js';
import { shownValue } from '../../admin/text/safe-text.js';
import { counted } from '../../admin/text/wording.js';
import { BUS_PORT_OFFSET } from '../../base/index.js';
import { availableCores, optionRanges } from '../../server/index.js';
import { MAX_REPLICAS, MAX_SHARDS, type Refusal } from '../../topology/index.js';
import { DEFAULT_DASHBOARD_PORT } from '../dashboard/dashboard-command.js';
import { FlagReader, type TextFlags } from '../settings/flag-reader.js';
import { directory, integer, knownPort, type MemoryAmount, memory, port } from '../settings/option-kinds.js';
import { optionSpec } from '../settings/options-table.js';
import type { Variables } from '../settings/variables.js';
import { LAST_PORT } from '../supervisor/ports.js';
import type { UpShape } from './up-shape.js';

/** Starting a node takes 1.5 s of CPU time, so a larger number of nodes would not be ready in time. */
export const MAX_NODES_PER_CORE = 16;
const WITNESS_MEMORY = '2mb';

export const UP_HOST = '127.0.0.1';

export interface UpOptions {
  /** If `shards`, `replicas` or `port` is undefined, the value saved in the data directory or the default is used. */
  readonly shards: number | undefined;
  readonly replicas: number | undefined;
  readonly port: number | undefined;
  readonly takesFreePorts: boolean;
  /** The preferred port of the dashboard, or undefined if the dashboard is turned off. */
  readonly dashboardPort: number | undefined;
  /** The HTTP port of the first node. As for a node, 0 means any free port, and -1 means none. */
  readonly httpPort: number;
  /** The data directory, or undefined to use a temporary one. */
  readonly data: string | undefined;
  /** The memory limit of each node. If it is undefined, half of the machine's memory is divided among the nodes. */
  readonly maxMemory: MemoryAmount | undefined;
  /** The user as whom this command manages the cluster, if the nodes have an ACL file. */
  readonly username: string | undefined;
  readonly password: string;
  readonly tls: NodeTls | undefined;
  /** The TLS flags that are passed to every node. */
  readonly tlsArgs: readonly string[];
  /** The arguments after `--`, which are passed to every node. */
  readonly rest: readonly string[];
}

export interface UpNode {
  readonly port: number;
  readonly name: string;
  readonly args: readonly string[];
  /** The directory for the log file, or undefined if the log is not kept. */
  readonly logFolder: string | undefined;
}

type Size = Pick<UpShape, 'shards' | 'replicas'>;

/** Matches the node options that `up` has as flags of its own, and that must therefore come before `--`. */
const upFlags =
  /^--((no-)?dashboard|dashboard-port|http-port|max-memory|password|password-file|tls-cert|tls-key|tls-ca|tls-clients)(=|$)/;

/** Matches the flags that `nodePlans` sets for each node, which the user must not override. */
const ownFlags =
  /^(-p|--(cluster|processes|join|host|announce-host|port|bus-port|data|(no-)?voter|(no-)?free-port|(no-)?status|log-format))(=|$)/;

export function upOptions(
  flags: TextFlags,
  variables: Variables,
  rest: readonly string[],
): UpOptions | { readonly problems: readonly string[] } {
  const reader = new FlagReader(flags, variables);
  const { problems } = reader;
  const options: UpOptions = {
    shards: reader.read<number | undefined>(integer({ min: 1, max: MAX_SHARDS }), 'shards', undefined),
    replicas: reader.read<number | undefined>(integer({ min: 0, max: MAX_REPLICAS }), 'replicas', undefined),
    port: reader.read<number | undefined>(knownPort(), 'port', undefined, 'port'),
    takesFreePorts: flags['freePorts'] === true,
    dashboardPort: dashboardPortOf(flags, reader),
    httpPort: reader.read(port({ off: -1 }), 'http-port', -1, 'http-port'),
    data: reader.read<string | undefined>(directory(), 'data', undefined, 'data'),
    maxMemory: reader.read<MemoryAmount | undefined>(
      memory(optionRanges.maxMemoryBytes),
      'max-memory',
      undefined,
      'max-memory',
    ),
    username: reader.username(),
    password: reader.password(),
    tls: reader.ownTls(),
    tlsArgs: (['tls-cert', 'tls-key', 'tls-ca', 'tls-clients'] as const).flatMap((name) => {
      const { kind, default: none } = optionSpec(name);
      const value = reader.read(kind, name, none, name);
      return value === none ? [] : [`--${name}`, String(value)];
    }),
    rest,
  };
  const [first] = rest;
  if (first !== undefined && !first.startsWith('-'))
    problems.push(
      `The argument "${shownValue(first)}" is unexpected. Remove it, or use quotes if it is part of a value that contains spaces.`,
    );
  for (const word of rest) {
    const flag = word.replace(/=.*$/s, '');
    if (upFlags.test(word))
      problems.push(`${flag} is an option of \`nuthatch up\` itself. Write it before "--".`);
    if (ownFlags.test(word))
      problems.push(`${flag} cannot be passed after "--", because \`nuthatch up\` sets it for each node.`);
  }
  return problems.length > 0 ? { problems } : options;
}

/** Reads `--dashboard-port` and `--no-dashboard`, which `npm start -- --lone` accepts too. */
export function dashboardPortOf(flags: TextFlags, reader: FlagReader): number | undefined {
  if (flags['dashboard'] === false) return undefined;
  return reader.read(port(), 'dashboard-port', DEFAULT_DASHBOARD_PORT, 'dashboard-port');
}

export function shapeOf(
  options: UpOptions,
  before: UpShape | undefined,
  cores = availableCores(),
): UpShape | Refusal {
  const shape = {
    shards: options.shards ?? before?.shards ?? cores,
    replicas: options.replicas ?? before?.replicas ?? 1,
    port: options.port ?? before?.port ?? DEFAULT_PORT,
    ...(before?.nodes && { nodes: before.nodes }),
  };
  const count = nodeNumbers(shape).length;
  const lastPort = shape.port + portCount(shape) - 1;
  if (lastPort > LAST_PORT)
    return {
      refused: `${count} nodes would need ports up to ${lastPort}, but the highest usable port is ${LAST_PORT}, because each node also needs a bus port that is 10000 higher. Use a lower --port.`,
    };
  const most = cores * MAX_NODES_PER_CORE;
  if (count > most)
    return {
      refused: `A cluster of ${sizeText(shape)} needs ${count} nodes, but a machine with ${counted(cores, 'core')} can run at most ${most}. Lower --shards or --replicas. One shard per core is fastest.`,
    };
  if (before !== undefined && (before.shards !== shape.shards || before.replicas !== shape.replicas))
    return {
      refused:
        `${options.data} contains a cluster ${before.nodes ? 'that was created with' : 'of'} ${sizeText(before)}, but you asked for ${sizeText(shape)}. ` +
        `Use --shards ${before.shards} --replicas ${before.replicas}, or a different --data directory.`,
    };
  return shape;
}

/** Describes the size of a cluster, such as "3 shards with 1 replica each". */
export function sizeText({ shards, replicas }: Size): string {
  return `${counted(shards, 'shard')} with ${counted(replicas, 'replica')} each`;
}

export function holdingCount({ shards, replicas }: Size): number {
  return shards * (1 + replicas);
}

/** Returns the number of nodes to start. A single primary with one replica also gets a witness, so it can fail over. */
export function nodeCount(size: Size): number {
  const holding = holdingCount(size);
  return holding === 2 && size.replicas === 1 ? 3 : holding;
}

/** Returns the numbers of the nodes in ascending order. There are gaps where nodes have been removed. */
export function nodeNumbers(shape: UpShape): readonly number[] {
  return shape.nodes ?? Array.from({ length: nodeCount(shape) }, (_, i) => i + 1);
}

/** Returns the size of the range of ports in which the nodes listen. */
export function portCount(shape: UpShape): number {
  return nodeNumbers(shape).at(-1) ?? 0;
}

/** @param folderOf Returns the data directory of a node, given its number. The first node has the number 1. */
export function nodePlans(
  shape: UpShape,
  rest: readonly string[],
  maxMemory: string,
  folderOf: (number: number) => string,
  keepsLogs: boolean,
  firstHttpPort = -1,
): UpNode[] {
  const numbers = nodeNumbers(shape);
  const ports = numbers.map((number) => shape.port + number - 1);
  return numbers.map((number, i) => {
    const port = ports[i];
    const others = ports.filter((other) => other !== port).map((other) => `${UP_HOST}:${other}`);
    const data = folderOf(number);
    const isWitness = number > holdingCount(shape) && number <= nodeCount(shape);
    const httpPort = firstHttpPort > 0 ? firstHttpPort + number - 1 : firstHttpPort;
    // Every option is passed explicitly, because the inherited environment variables may be meant for another node.
    const args = [
      ['start', '--max-memory', isWitness ? WITNESS_MEMORY : maxMemory],
      rest,
      ['--cluster', '--processes', 'off', ...(others.length === 0 ? [] : ['--join', others.join(',')])],
      ['--host', UP_HOST, '--announce-host', UP_HOST],
      ['--port', String(port), '--bus-port', String(port + BUS_PORT_OFFSET), '--no-free-port'],
      ['--http-port', httpPort < 0 ? 'off' : String(httpPort)],
      ['--data', data, isWitness ? '--voter' : '--no-voter', '--no-status', '--log-format', 'json'],
    ];
    return {
      port,
      name: `node ${number} (${port})`,
      logFolder: keepsLogs ? data : undefined,
      args: args.flat(),
    };
  });
}
