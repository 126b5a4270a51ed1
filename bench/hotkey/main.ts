/**
 * `npm run bench -- hotkey`: the load of each node when one key becomes hot.
 *
 *   clusters start -> client by client: processes connect, read evenly, then mostly one key -> table, plots
 *                                       node-loads.ts samples the nodes meanwhile
 */
import { writeFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { textSlot } from '#layers/base';
import { preferChildren, startScript } from '../processes.js';
import { describeMachine, watchSteal, writeResults, writeTable } from '../results.js';
import { type BenchCluster, SHAPE, type Shard, shardsOf, startNuthatch, startRedis } from './clusters.js';
import { heatOf, readRates } from './heat.js';
import { NodeLoads } from './node-loads.js';
import type { HotKeyBenchOptions } from './options.js';
import { type Plot, svgPlot, textPlot } from './plots.js';
import { nowMs, type ReaderResult, type ReaderTask, type Schedule } from './reader-process.js';
import { type Figures, heatTable, spreadText } from './tables.js';
import { type WayName, ways } from './ways.js';

export { help, parseOptions } from './options.js';

const KEYS = 1_000;
const VALUE = { name: 'Nuthatch', price: 12, about: 'climbs down trees head first. '.repeat(10) };
const COPIES = 1 + SHAPE.replicas;
const NODE_NAMES = [
  "the key's primary",
  'its replica',
  'its replica',
  'the other primary',
  'its replica',
  'its replica',
];
/** All processes have the schedule by then. */
const LEAD_MS = 200;

const plotFile = fileURLToPath(new URL('../../../docs/images/hot-key.svg', import.meta.url));

interface Measured extends Figures {
  readonly plot: Plot;
}

export async function run(options: HotKeyBenchOptions): Promise<number> {
  const machine = describeMachine();
  preferChildren(true);
  const stolenShare = watchSteal();
  const measured: Measured[] = [];
  for (const start of [startNuthatch, startRedis]) {
    const names = options.only.filter((name) => ways[name].start === start);
    if (names.length === 0) continue;
    const cluster = await start();
    if (typeof cluster === 'string') {
      console.log(cluster);
      continue;
    }
    for (const name of names) {
      console.log(`${ways[name].title}: ${cluster.server}`);
      measured.push(await measure(name, cluster, options));
    }
    await cluster.stop();
  }
  const most = Math.max(...measured.flatMap(({ plot }) => plot.lines.flatMap(({ rates }) => rates)));
  for (const { plot } of measured) console.log(`\n${textPlot(plot, most)}`);
  console.log(`\n${heatTable(measured)}\n`);
  for (const text of measured.map(spreadText)) if (text !== undefined) console.log(text);
  save(measured, most, { ...machine, stolen: stolenShare() }, options);
  return 0;
}

async function measure(way: WayName, cluster: BenchCluster, options: HotKeyBenchOptions): Promise<Measured> {
  const { processes, rate, calmSeconds, heatSeconds } = options;
  // That of the way before may still be hot.
  const hotKey = `product:${way}`;
  const shards = await shardsOf(cluster);
  const keyShard = shards.find((shard) => shard.owns(textSlot(hotKey))) as Shard;
  const ordered = [keyShard, ...shards.filter((shard) => shard !== keyShard)];
  const keys = keysOf(ordered);
  await store(way, cluster, [hotKey, ...keys]);
  const loads = await NodeLoads.connect(
    ordered.flatMap(({ ports }) => ports),
    hotKey,
  );
  const task = { way, ports: cluster.ports, hotKey, keys, perSecond: rate / processes };
  const script = new URL('./reader-process.js', import.meta.url);
  const readers = await Promise.all(
    Array.from({ length: processes }, (_, seed) =>
      startScript(script, { ...task, seed } satisfies ReaderTask),
    ),
  );
  const startMs = nowMs() + LEAD_MS;
  const heatMs = startMs + calmSeconds * 1000;
  const schedule: Schedule = { startMs, heatMs, endMs: heatMs + heatSeconds * 1000 };
  const results = Promise.all(readers.map(({ ask }) => ask(schedule) as Promise<ReaderResult>));
  await new Promise((resolve) => setTimeout(resolve, LEAD_MS));
  await loads.watch(schedule.endMs);
  loads.close();
  const told = await results;
  const hotReads = told.reduce((sum, { hotReads }) => sum + hotReads, 0);
  const found = [loads.foundMs, ...told.map(({ foundMs }) => foundMs)].filter((ms) => ms !== undefined);
  const times = { ...schedule, keyReadsPerSecond: hotReads / heatSeconds, copies: COPIES };
  const rates = readRates(loads.samples.slice(0, -1));
  return {
    title: ways[way].title,
    copies: COPIES,
    heat: heatOf(loads.samples, times),
    foundMs: found.length === 0 ? undefined : Math.min(...found) - heatMs,
    plot: {
      title: ways[way].title,
      lines: NODE_NAMES.map((name, node) => ({ name, rates: rates.map(({ rates }) => rates[node] ?? 0) })),
      times: rates.map(({ atMs }) => (atMs - heatMs) / 1000),
    },
  };
}

/** As many keys of each shard, in turn. */
function keysOf(shards: readonly Shard[]): string[] {
  const keys: string[] = [];
  for (let number = 0; keys.length < KEYS; number++) {
    const key = `article:${number}`;
    if (shards[keys.length % shards.length]?.owns(textSlot(key))) keys.push(key);
  }
  return keys;
}

async function store(way: WayName, { ports }: BenchCluster, keys: readonly string[]): Promise<void> {
  const reader = await ways[way].open(ports, () => {});
  for (const key of keys) await reader.store(key, VALUE);
  await reader.close();
}

function save(
  measured: readonly Measured[],
  most: number,
  machine: object,
  options: HotKeyBenchOptions,
): void {
  if (options.save === undefined) return;
  writeResults(options.save, { machine, options, measured });
  const legend = [0, 1, 3].map((line): [string, number] => [NODE_NAMES[line] as string, line]);
  const plots = measured.map(({ plot }) => plot);
  writeFileSync(plotFile, svgPlot(plots, most, legend));
  console.log('Updated docs/images/hot-key.svg.');
  writeTable('hotkey', heatTable(measured));
}
