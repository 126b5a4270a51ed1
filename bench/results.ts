/**
 * Saves the results of a benchmark in three places:
 *
 * - A summary goes to bench/results/. It includes the command, the machine and the machine's load, so that runs of
 *   different days can be compared.
 * - The complete results, with every round, go to bench/results/raw/, which git ignores.
 * - The tables go into the pages in docs/benchmarks/, between the markers `<!-- bench:NAME -->` and `<!-- /bench:NAME -->`.
 */
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { cpus, loadavg, release, totalmem } from 'node:os';
import { fileURLToPath } from 'node:url';
import { pinning } from './processes.js';
import { median, ratioSpread } from './statistics.js';

const repository = new URL('../../', import.meta.url);
const resultsDirectory = fileURLToPath(new URL('bench/results/', repository));

/** The page of each table that a benchmark saves. */
export const tablePages = {
  comparisons: 'docs/benchmarks/comparisons.md',
  'node:cpu': 'docs/benchmarks/server.md',
  'node:memory': 'docs/benchmarks/server.md',
  'node:limit': 'docs/benchmarks/server.md',
  'node:expiry': 'docs/benchmarks/server.md',
  'node:collections': 'docs/benchmarks/server.md',
  'node:pauses': 'docs/benchmarks/server.md',
  'node:overhead': 'docs/benchmarks/server.md',
  'replication:writes': 'docs/benchmarks/server.md',
  'replication:deletes': 'docs/benchmarks/server.md',
  'replication:lag': 'docs/benchmarks/server.md',
  'replication:sync': 'docs/benchmarks/server.md',
  cluster: 'docs/benchmarks/server.md',
  failover: 'docs/benchmarks/server.md',
  'failover:soak': 'docs/benchmarks/server.md',
  partition: 'docs/benchmarks/server.md',
  move: 'docs/benchmarks/server.md',
  'web:production': 'docs/benchmarks/client.md',
  'web:reach': 'docs/benchmarks/client.md',
  'client:near': 'docs/benchmarks/client.md',
  'client:hot': 'docs/benchmarks/client.md',
  'client:valkey': 'docs/benchmarks/client.md',
  calls: 'docs/benchmarks/client.md',
  values: 'docs/benchmarks/client.md',
  hotkey: 'docs/benchmarks/client.md',
  deletes: 'docs/benchmarks/client.md',
  tags: 'docs/benchmarks/client.md',
  next: 'docs/benchmarks/client.md',
  lru: 'docs/benchmarks/client.md',
  'misses:servers': 'docs/benchmarks/eviction.md',
  'misses:policies': 'docs/benchmarks/eviction.md',
  'misses:estimates': 'docs/benchmarks/eviction.md',
  'node:eviction': 'docs/benchmarks/eviction.md',
  scale: 'docs/benchmarks/scale.md',
  'applications:traffic': 'docs/benchmarks/cached-queries.md',
  'applications:statements': 'docs/benchmarks/cached-queries.md',
  'applications:idle': 'docs/benchmarks/cached-queries.md',
  'queries:hits': 'docs/benchmarks/cached-queries.md',
  'queries:misses': 'docs/benchmarks/cached-queries.md',
  'queries:writes': 'docs/benchmarks/cached-queries.md',
  'queries:processes': 'docs/benchmarks/cached-queries.md',
  'queries:distance': 'docs/benchmarks/cached-queries.md',
  'postgres:single': 'docs/benchmarks/postgres.md',
  'postgres:bulk': 'docs/benchmarks/postgres.md',
  'postgres:reads': 'docs/benchmarks/postgres.md',
  'postgres:tracking': 'docs/benchmarks/postgres.md',
  'postgres:tenants': 'docs/benchmarks/postgres.md',
} as const;
export type TableName = keyof typeof tablePages;

/** Above this load average, other processes disturb the measurement. */
const BUSY_LOAD = 0.3;

/** Summaries leave out these fields, which hold individual samples: the points of a plot and the longest pauses. */
const SAMPLE_FIELDS = ['plot', 'longest'];

export interface Machine {
  readonly cpu: string;
  readonly cores: number;
  readonly memoryGb: number;
  readonly kernel: string;
  readonly node: string;
  readonly pinned: boolean;
  /** The load average of the minute before the run. */
  readonly loadBefore: number;
}

/** Describes this machine, and prints a warning if it is busy. */
export function describeMachine(): Machine {
  const loadBefore = loadavg()[0] as number;
  if (loadBefore > BUSY_LOAD)
    console.log(
      `The machine is not idle (load ${loadBefore.toFixed(2)}). Expect noise, and compare only ratios.`,
    );
  return {
    cpu: cpus()[0]?.model.trim() ?? 'unknown',
    cores: cpus().length,
    memoryGb: Math.round(totalmem() / 1024 ** 3),
    kernel: release(),
    node: process.versions.node,
    pinned: pinning,
    loadBefore,
  };
}

/**
 * Starts measuring the CPU time that the hypervisor gives to other guests. The returned function reports that time as
 * a share of all CPU time since the start.
 */
export function watchSteal(): () => number {
  const before = readSteal();
  return () => {
    const now = readSteal();
    return (now.steal - before.steal) / Math.max(1, now.total - before.total);
  };
}

function readSteal(): { steal: number; total: number } {
  const fields =
    readFileSync('/proc/stat', 'latin1').split('\n')[0]?.split(/\s+/).slice(1, 9).map(Number) ?? [];
  return { steal: fields[7] ?? 0, total: fields.reduce((sum, field) => sum + field, 0) };
}

/** Writes the summary to bench/results/<date>-<name>.json and prints that path. It also writes the raw results. */
export function writeResults(name: string, results: object): void {
  const fileName = `${today()}-${name}.json`;
  const command = ['npm run bench --', ...process.argv.slice(2)].join(' ');
  mkdirSync(`${resultsDirectory}raw`, { recursive: true });
  writeFileSync(`${resultsDirectory}raw/${fileName}`, `${JSON.stringify({ command, ...results })}\n`);
  writeFileSync(resultsDirectory + fileName, summaryText({ command, ...results }));
  console.log(`Saved bench/results/${fileName}.`);
}

/** Returns the summary of the results as JSON, in which each measurement takes one line. */
export function summaryText(results: object): string {
  return `${format(summarize(results), '')}\n`;
}

type Fields = Record<string, unknown>;
type Measurement = Fields & { rounds: Record<string, number>[] };

/** `siblings` is the array that contains the value. It is searched for the measurement of Nuthatch to compare with. */
function summarize(value: unknown, siblings: readonly unknown[] = []): unknown {
  if (typeof value === 'number') return Number.isInteger(value) ? value : Number(value.toPrecision(4));
  // Absolute paths are specific to one machine, so only their last part is kept.
  if (typeof value === 'string') return value.replace(/(?<=^|[ =,])\/(?:[^/ ,]+\/)+/g, '');
  if (Array.isArray(value)) return value.map((item) => summarize(item, value));
  if (!isObject(value)) return value;
  const fields = isMeasurement(value) ? withoutRounds(value, siblings) : value;
  const kept = Object.entries(fields).filter(
    ([name, one]) => one !== undefined && !SAMPLE_FIELDS.includes(name),
  );
  return Object.fromEntries(kept.map(([name, one]) => [name, summarize(one)]));
}

/**
 * Replaces the rounds by their number and their medians, unless the benchmark has already added its own summary. A
 * rival also gets `ourRatios`: Nuthatch's result divided by the rival's in each round, and then the median of these.
 */
function withoutRounds(measurement: Measurement, siblings: readonly unknown[]): Fields {
  const { rounds, ...labels } = measurement;
  if (Object.values(labels).some(isObject)) return { ...labels, rounds: rounds.length };
  const names = Object.keys(rounds[0] ?? {}).filter((name) => typeof rounds[0]?.[name] === 'number');
  const each = (compute: (name: string) => number) =>
    Object.fromEntries(names.map((name) => [name, compute(name)]));
  const column = (of: Measurement, name: string) => of.rounds.map((round) => round[name] as number);
  const ours = siblings
    .filter(isMeasurement)
    .find(
      (other) =>
        /^nuthatch(\/lru)?$/.test(String(other.contender)) &&
        Object.keys(labels).every((label) => label === 'contender' || other[label] === labels[label]),
    );
  const isRival = ours !== undefined && ours !== measurement && ours.rounds.length === rounds.length;
  return {
    ...labels,
    rounds: rounds.length,
    medians: each((name) => median(column(measurement, name))),
    ourRatios: isRival
      ? each((name) => ratioSpread(column(ours, name), column(measurement, name)).median)
      : undefined,
  };
}

function isObject(value: unknown): value is Fields {
  return typeof value === 'object' && value !== null;
}

function isMeasurement(value: unknown): value is Measurement {
  return isObject(value) && Array.isArray(value.rounds) && value.rounds.every(isObject);
}

/** Formats a value as JSON. Only the top level and values that contain a list of objects take several lines. */
function format(value: unknown, indent: string): string {
  const oneLine = JSON.stringify(value);
  if (!isObject(value) || (indent !== '' && !oneLine.includes('[{'))) return oneLine;
  const isArray = Array.isArray(value);
  const lines = Object.entries(value).map(
    ([name, one]) => `${indent}  ${isArray ? '' : `${JSON.stringify(name)}: `}${format(one, `${indent}  `)}`,
  );
  return `${isArray ? '[' : '{'}\n${lines.join(',\n')}\n${indent}${isArray ? ']' : '}'}`;
}

/** Replaces a table in its page, and prints the name of that page. */
export function writeTable(name: TableName, table: string): void {
  const page = new URL(tablePages[name], repository);
  writeFileSync(page, replaceTable(readFileSync(page, 'utf8'), name, table));
  console.log(`Updated the table ${name} in ${tablePages[name]}.`);
}

/** Replaces the text between the markers of `name`, and throws if they are missing. */
export function replaceTable(text: string, name: string, table: string): string {
  const begin = `<!-- bench:${name} -->`;
  const end = `<!-- /bench:${name} -->`;
  const from = text.indexOf(begin);
  const to = text.indexOf(end);
  if (from < 0 || to < from) throw new Error(`The page must contain ${begin}, followed by ${end}.`);
  return `${text.slice(0, from)}${begin}\n\n${table.trim()}\n\n${text.slice(to)}`;
}

export function markdownTable(head: readonly string[], rows: readonly (readonly string[])[]): string {
  const line = (cells: readonly string[]): string => `| ${cells.join(' | ')} |`;
  return [line(head), line(head.map((_, index) => (index === 0 ? '---' : '---:'))), ...rows.map(line)].join(
    '\n',
  );
}

export function today(): string {
  return new Date().toISOString().slice(0, 10);
}
