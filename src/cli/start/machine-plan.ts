/** Derives the settings of each node from those of `nuthatch start --processes`. */

import type { NodeAddress } from '../../admin/connection/node-address.js';
import { addressText, BUS_PORT_OFFSET, MAX_PORT, readableBytes } from '../../base/index.js';
import { type MemoryLimit, optionRanges } from '../../server/index.js';
import { announcedHost } from '../settings/cluster-settings.js';
import { MAX_PROCESSES, processesWords, type Settings } from '../settings/options-table.js';
import { SettingsError } from '../settings/settings.js';
import { type MemoryBudget, memoryBudget } from './memory-budget.js';
import { formerNodeCount, nodeDirectory, unusedDirectoryWarnings } from './node-directories.js';

/**
 * `auto` starts at most one node for this much memory, because each process needs about 100 MB besides its cache. A
 * container often has a small memory limit, but may use all cores of a large machine.
 */
const MEMORY_PER_PROCESS_BYTES = 256 * 2 ** 20;

export interface Resources {
  readonly cores: number;
  readonly memory: MemoryLimit;
}

export interface MachinePlan {
  /** The settings of each node, in the order of their ports. */
  readonly nodes: readonly Settings[];
  /** The client address that each node announces. */
  readonly addresses: readonly string[];
  /** The memory of all nodes together. */
  readonly budget: MemoryBudget;
  readonly warnings: readonly string[];
}

/** @throws {SettingsError} If there are not enough ports or memory for the nodes. */
export function planMachine(settings: Settings, resources: Resources): MachinePlan {
  const { port, 'http-port': httpPort } = settings;
  const count = nodeCount(settings, resources);
  const busPort = settings['bus-port'] < 0 ? port + BUS_PORT_OFFSET : settings['bus-port'];
  const budget = memoryBudget(settings['max-memory'], optionRanges.maxMemoryBytes, resources.memory, count);
  const problems = [
    ...portProblems(port, busPort, count),
    ...httpPortProblems(httpPort, [port, busPort], count),
    ...livenessPortProblems(settings['liveness-port'], [port, busPort, httpPort], count),
    ...memoryProblems(budget.bytes, count),
  ];
  if (problems.length > 0) throw new SettingsError(problems, []);
  const host = announcedHost(settings);
  const siblings = Array.from(
    { length: count },
    (_, i): NodeAddress => ({ host, port: port + i, busPort: busPort + i }),
  );
  const isSame = (a: NodeAddress, b: NodeAddress): boolean => a.host === b.host && a.busPort === b.busPort;
  const others = settings.join.filter((other) => !siblings.some((sibling) => isSame(sibling, other)));
  const nodes = siblings.map(
    (own, i): Settings => ({
      ...settings,
      cluster: true,
      processes: processesWords.off,
      port: own.port,
      'bus-port': own.busPort,
      'http-port': httpPort < 0 ? httpPort : httpPort + i,
      join: [...others, ...siblings.filter((sibling) => sibling !== own)],
      data: nodeDirectory(settings, own.port),
      'max-memory': { bytes: Math.floor(budget.bytes / count) },
      'log-format': 'json',
    }),
  );
  return {
    nodes,
    addresses: siblings.map((node) => addressText(host, node.port)),
    budget,
    warnings: [
      ...(budget.warning === undefined ? [] : [budget.warning]),
      ...unusedDirectoryWarnings(settings, count),
    ],
  };
}

function nodeCount(settings: Settings, { cores, memory }: Resources): number {
  if (settings.processes !== processesWords.auto) return settings.processes;
  if (settings.voter) return 1;
  const fitting = Math.min(cores, Math.floor(memory.bytes / MEMORY_PER_PROCESS_BYTES));
  // If the machine has become smaller, its former nodes still run, because the cluster may need their votes.
  return Math.min(MAX_PROCESSES, Math.max(1, fitting, formerNodeCount(settings)));
}

function* portProblems(port: number, busPort: number, count: number): Generator<string> {
  const range = (first: number): string => `${first} to ${first + count - 1}`;
  const need = `${count} nodes need the ports ${range(port)} and the bus ports ${range(busPort)}`;
  if (Math.max(port, busPort) + count - 1 > MAX_PORT)
    yield `${need}, but the highest port is ${MAX_PORT}. Lower --port, --bus-port or --processes.`;
  if (Math.abs(port - busPort) < count) yield `${need}, but these ranges overlap. Choose another --bus-port.`;
}

function* httpPortProblems(first: number, otherFirsts: readonly number[], count: number): Generator<string> {
  if (first < 0) return;
  const need = `${count} nodes need the HTTP ports ${first} to ${first + count - 1}`;
  if (first + count - 1 > MAX_PORT) yield `${need}, but the highest port is ${MAX_PORT}. Lower --http-port.`;
  if (otherFirsts.some((other) => Math.abs(first - other) < count))
    yield `${need}, but these overlap with their client ports or bus ports. Choose another --http-port.`;
}

function* livenessPortProblems(port: number, firsts: readonly number[], count: number): Generator<string> {
  const first = firsts.find((one) => one >= 0 && port >= one && port < one + count);
  if (first !== undefined)
    yield `--liveness-port is ${port}, but the nodes need the ports ${first} to ${first + count - 1}. Choose another --liveness-port.`;
}

function* memoryProblems(bytes: number, count: number): Generator<string> {
  const { min, max } = optionRanges.maxMemoryBytes;
  const total = `--max-memory is ${readableBytes(bytes)} for all ${count} nodes together`;
  if (bytes < count * min)
    yield `${total}, but each node needs at least ${readableBytes(min)}. Raise --max-memory, or lower --processes.`;
  if (bytes > count * max)
    yield `${total}, but a node can use at most ${readableBytes(max)}. Lower --max-memory, or raise --processes.`;
}
