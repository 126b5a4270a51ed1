/** Sums up the turns of each row, and formats the tables of the web benchmark. */
import { markdownTable } from '../results.js';
import { median, type Spread, spread, sum } from '../statistics.js';
import { FLOOR, type RowName, rows } from './rows.js';
import type { Sample, Turn } from './turns.js';

export interface Measured {
  readonly name: string;
  readonly row: RowName;
  readonly rounds: readonly Turn[];
}

type Figure = Exclude<keyof Turn, 'floor' | 'reference'>;

export interface Summary extends Measured {
  readonly medians: Readonly<Record<Figure, number>>;
  /** These three cover all rounds. */
  readonly reads: number;
  readonly staleReads: number;
  readonly loadsPer1000: number;
  /** The median CPU time per request of the application and the server, minus that of the `Map` in the same turn. */
  readonly aboveFloorUs: number;
  /** The ratios to node-redis, which are taken within each turn. */
  readonly cpuRatio: Spread | undefined;
  readonly rateRatio: Spread | undefined;
}

const READS_PER_REQUEST = 3;

export function summarize(measured: Measured): Summary {
  const { rounds } = measured;
  const column = (name: Figure): number[] => rounds.map((turn) => turn[name]);
  const { floor: _floor, reference, ...figures } = rounds[0];
  const medians = (Object.keys(figures) as Figure[]).map((name) => [name, median(column(name))]);
  const ratios = (figure: (sample: Sample, floor: Sample) => number): Spread | undefined =>
    reference &&
    spread(rounds.map((turn) => figure(turn, turn.floor) / figure(turn.reference as Sample, turn.floor)));
  const requests = sum(column('requests'));
  return {
    ...measured,
    medians: Object.fromEntries(medians),
    reads: READS_PER_REQUEST * requests,
    staleReads: sum(column('staleReads')),
    loadsPer1000: (1000 * sum(column('loads'))) / requests,
    aboveFloorUs: median(rounds.map((turn) => aboveFloorUs(turn, turn.floor))),
    cpuRatio: ratios(aboveFloorUs),
    rateRatio: ratios(({ perSecond }) => perSecond),
  };
}

function aboveFloorUs({ applicationUs, serverUs }: Sample, floor: Sample): number {
  return applicationUs + serverUs - floor.applicationUs;
}

type Columns = Record<string, (summary: Summary) => string | undefined>;

const resultColumns: Columns = {
  'requests/s': ({ medians }) => whole(medians.perSecond),
  ratio: ({ rateRatio }) => rateRatio?.median.toFixed(2),
  'median, ms': ({ medians }) => medians.p50Ms.toFixed(1),
  'p99, ms': ({ medians }) => medians.p99Ms.toFixed(1),
  'CPU above the `Map`, µs': ({ row, aboveFloorUs }) => (row === FLOOR ? '' : aboveFloorUs.toFixed(1)),
  'CPU ratio': ({ row, cpuRatio }) => (row === FLOOR ? '' : cpuRatio?.median.toFixed(2)),
  'loads per 1,000 requests': ({ loadsPer1000 }) => loadsPer1000.toFixed(1),
};

const staleColumns: Columns = {
  reads: ({ reads }) => whole(reads),
  'stale reads': ({ staleReads }) => whole(staleReads),
};

const coreColumns: Columns = {
  'application, µs': ({ medians }) => medians.applicationUs.toFixed(1),
  'server, µs': ({ medians }) => medians.serverUs.toFixed(1),
  'CPU ratio in all rounds': ({ row, cpuRatio }) =>
    row === FLOOR ? '' : cpuRatio && `${cpuRatio.min.toFixed(2)} to ${cpuRatio.max.toFixed(2)}`,
  'application core': ({ medians }) => percent(medians.applicationShare),
  'other core': ({ medians }) => percent(medians.generatorShare + medians.serverShare),
  'load generator': ({ medians }) => percent(medians.generatorShare),
};

export function resultsTable(summaries: readonly Summary[], withStaleReads: boolean): string {
  return table(summaries, { ...resultColumns, ...(withStaleReads && staleColumns) });
}

/** Shows where the CPU time went, and how busy each core was. */
export function coresTable(summaries: readonly Summary[]): string {
  return table(summaries, coreColumns);
}

/** Pads the cells of a Markdown table, so that its columns line up in a terminal. */
export function aligned(markdown: string): string {
  const [head, , ...body] = markdown.split('\n').map((line) => line.slice(2, -2).split(' | '));
  const lines = [head, ...body];
  const widths = head.map((_, i) => Math.max(...lines.map((cells) => cells[i].length)));
  const pad = (cell: string, i: number): string =>
    i === 0 ? cell.padEnd(widths[i]) : cell.padStart(widths[i]);
  return lines.map((cells) => cells.map(pad).join('  ')).join('\n');
}

/** Returns the label of the row, followed by the name of the checkout if it is another one. */
export function labelOf({ name, row }: Measured): string {
  return `${rows[row].label} ${name.slice(row.length)}`.trim();
}

export function whole(value: number): string {
  return Math.round(value).toLocaleString('en-US');
}

function table(summaries: readonly Summary[], columns: Columns): string {
  return markdownTable(
    ['', ...Object.keys(columns)],
    summaries.map((one) => [labelOf(one), ...Object.values(columns).map((cell) => cell(one) ?? '')]),
  );
}

function percent(share: number): string {
  return `${Math.round(100 * share)} %`;
}
