/** `npm run bench -- scale`: how traffic, topology size and planning time grow with the number of nodes. */
import { writeFileSync } from 'node:fs';
import { parseArgs } from 'node:util';
import { encodeTopology, MAX_TOPOLOGY_NODES } from '#layers/topology';
import { list, type OptionChecks, type Parsed, resolved } from '../options.js';
import { describeMachine, markdownTable, writeResults, writeTable } from '../results.js';
import { clusterOf } from './clusters.js';
import { measurePlanning, type PlanningTimes } from './planning.js';
import { label, type Panel, svgPlot } from './plot.js';
import { measureTraffic, type Traffic } from './traffic.js';

export interface ScaleBenchOptions {
  readonly nodes: readonly number[];
  readonly seconds: number;
  readonly rounds: number;
  readonly save: string | undefined;
}

interface Measured extends Traffic, PlanningTimes {
  readonly nodes: number;
  readonly topologyBytes: number;
}

/** The benchmark adds two nodes when it plans a new shard. */
const MAX_NODES = MAX_TOPOLOGY_NODES - 2;
const WARM_UP_NODES = 30;
const plotFile = new URL('../../../docs/images/scale.svg', import.meta.url);

export const help = `npm run bench -- scale: how a cluster's own work grows with the number of nodes

For each size, the benchmark runs a healthy cluster in the simulator and counts the messages of each node. It also
measures the size of the topology, and the CPU time of planning a failover and a new shard. It starts no processes.

Options
  --nodes N,N    The sizes of the clusters, from 3 to ${MAX_NODES} (default: 3,10,30,100,300,1000).
  --seconds N    The simulated time in which messages are counted (default: 30).
  --rounds N     The number of rounds for each planning time (default: 9).
  --save NAME    Writes the results to bench/results, and updates docs/benchmarks/scale.md and its plot.`;

/** Returns the options, all problems together, or 'help'. */
export function parseOptions(given: string[]): Parsed<ScaleBenchOptions> {
  return resolved(() => parse(given), resolve);
}

function parse(given: string[]) {
  const text = { type: 'string' } as const;
  return parseArgs({
    args: given,
    options: { help: { type: 'boolean', short: 'h' }, nodes: text, seconds: text, rounds: text, save: text },
  }).values;
}

function resolve(values: ReturnType<typeof parse>, checks: OptionChecks): ScaleBenchOptions {
  const given = checks.numbers('nodes', list(values.nodes ?? '3,10,30,100,300,1000'), 3);
  const nodes = [...new Set(given)].sort((a, b) => a - b);
  for (const size of nodes.filter((one) => one > MAX_NODES || one % 1 > 0))
    checks.problems.push(`--nodes must list whole numbers of at most ${MAX_NODES}, but has ${size}.`);
  if (values.save !== undefined && nodes.length < 2)
    checks.problems.push('--save draws a plot, so --nodes must list at least two sizes.');
  return {
    nodes,
    seconds: checks.number('seconds', values.seconds ?? '30', 1),
    rounds: checks.number('rounds', values.rounds ?? '9', 1),
    save: values.save,
  };
}

export async function run(options: ScaleBenchOptions): Promise<number> {
  const machine = describeMachine();
  // Without this warm-up, the smallest cluster would be measured before the JIT compiler has done its work.
  measurePlanning(clusterOf(WARM_UP_NODES), options.rounds);
  // Planning comes first, so that its times do not include collecting the garbage of a simulation.
  const planned = options.nodes.map(clusterOf).map((topology) => ({
    topology,
    times: measurePlanning(topology, options.rounds),
  }));
  const measured = planned.map(({ topology, times }): Measured => {
    const nodes = topology.nodes.length;
    console.log(`Simulating ${nodes} nodes.`);
    const topologyBytes = encodeTopology(topology).length;
    return { nodes, topologyBytes, ...times, ...measureTraffic(topology, options.seconds) };
  });
  const panels = panelsOf(measured);
  const table = markdownTable(
    ['Nodes', ...options.nodes.map(label)],
    panels.flatMap(({ title, lines }) =>
      lines.map(({ name, values }) => [`${title}: ${name}`, ...values.map(label)]),
    ),
  );
  console.log(table);
  if (options.save === undefined) return 0;
  writeResults(options.save, { options, machine, measured });
  writeFileSync(plotFile, svgPlot(options.nodes, panels));
  console.log('Updated docs/images/scale.svg.');
  writeTable('scale', table);
  return 0;
}

function panelsOf(measured: readonly Measured[]): Panel[] {
  const line = (name: string, read: (one: Measured) => number) => ({
    name,
    values: measured.map(read),
  });
  return [
    {
      title: 'Messages per second',
      lines: [
        line('average node', ({ average }) => average.messages),
        line('busiest node', ({ busiest }) => busiest.messages),
      ],
    },
    {
      title: 'Traffic in KB per second',
      lines: [
        line('average node', ({ average }) => average.bytes / 1_000),
        line('busiest node', ({ busiest }) => busiest.bytes / 1_000),
      ],
    },
    { title: 'Size in KB', lines: [line('topology', ({ topologyBytes }) => topologyBytes / 1_000)] },
    {
      title: 'Planning in ms of CPU time',
      lines: [
        line('healthy cluster', ({ healthyMs }) => healthyMs),
        line('failed machine', ({ failoverMs }) => failoverMs),
        line('new shard', ({ newShardMs }) => newShardMs),
      ],
    },
  ];
}
