/** Sums up the turns of each row, and formats the tables of the web benchmark. */
import { markdownTable } from '../results.js';
import { median, ratioSpread, type Spread, sum } from '../statistics.js';
import type { Turn } from './deployment.js';
import { FLOOR, REFERENCE, type RowName, rows } from './rows.js';

export interface Measured {
  readonly name: string;
  readonly row: RowName;
  readonly rounds: readonly Turn[];
}

export interface Summary extends Measured {
  readonly medians: Turn;
  /** These are the totals of all rounds. */
  readonly reads: number;
  readonly staleReads: number;
  readonly loadsPer1000: number;
  /** The CPU time per request of the application and the server, minus that of the `Map` in the same round. */
  readonly aboveFloorUs: number | undefined;
  /** The ratios to the reference, which are taken within each round. */
  readonly cpuRatio: Spread | undefined;
  readonly rateRatio: Spread | undefined;
}

const READS_PER_REQUEST = 3;

export function summarize(measured: readonly Measured[]): Summary[] {
  const floor = measured.find(({ row }) => row === FLOOR);
  const reference = measured.find(({ row }) => row === REFERENCE);
  const column = ({ rounds }: Measured, name: keyof Turn): number[] => rounds.map((turn) => turn[name]);
  const aboveFloor = ({ rounds }: Measured, { rounds: floors }: Measured): number[] =>
    rounds.map((turn, round) => turn.applicationUs + turn.serverUs - floors[round].applicationUs);
  return measured.map((one) => {
    const names = Object.keys(one.rounds[0]) as (keyof Turn)[];
    const medians = Object.fromEntries(names.map((name) => [name, median(column(one, name))]));
    const requests = sum(column(one, 'requests'));
    return {
      ...one,
      medians: medians as Record<keyof Turn, number>,
      reads: READS_PER_REQUEST * requests,
      staleReads: sum(column(one, 'staleReads')),
      loadsPer1000: (1000 * sum(column(one, 'loads'))) / requests,
      aboveFloorUs: floor && median(aboveFloor(one, floor)),
      cpuRatio: floor && reference && ratioSpread(aboveFloor(one, floor), aboveFloor(reference, floor)),
      rateRatio: reference && ratioSpread(column(one, 'perSecond'), column(reference, 'perSecond')),
    };
  });
}

type Columns = Record<string, (summary: Summary) => string | undefined>;

const resultColumns: Columns = {
  'requests/s': ({ medians }) => whole(medians.perSecond),
  ratio: ({ rateRatio }) => rateRatio?.median.toFixed(2),
  'median, ms': ({ medians }) => medians.p50Ms.toFixed(1),
  'p99, ms': ({ medians }) => medians.p99Ms.toFixed(1),
  'CPU above the `Map`, µs': ({ row, aboveFloorUs }) => (row === FLOOR ? '' : aboveFloorUs?.toFixed(1)),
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
  'other core': ({ medians }) =>
    percent(medians.generatorShare + medians.serverShare + medians.waitingRowsShare),
  'load generator': ({ medians }) => percent(medians.generatorShare),
  'waiting rows': ({ medians }) => percent(medians.waitingRowsShare),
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
