/** Formats the tables of the web benchmark. */
import { markdownTable } from '../results.js';
import { type Spread, sum } from '../statistics.js';
import { REFERENCE, rows } from './rows.js';
import type { SituationName } from './situations.js';
import type { Summary } from './summary.js';
import { SLOW_DELETE_MS } from './turns.js';

/** The rows of one situation. */
export interface Result {
  readonly situation: SituationName;
  readonly label: string;
  readonly rows: readonly Summary[];
}

type Columns = Record<string, (summary: Summary) => string>;

const ratioColumns: Columns = {
  'CPU time per request': ({ cpuRatio }) => withSpread(cpuRatio),
  'requests per second': ({ rateRatio }) => withSpread(rateRatio),
};
const latencyColumns: Columns = {
  'median latency': ({ latencyRatio }) => withSpread(latencyRatio),
  '99th percentile': ({ p99Ratio }) => withSpread(p99Ratio),
};
const loadsColumn: Columns = { 'loads per 1,000 requests': ({ loadsPer1000 }) => loadsPer1000.toFixed(1) };
const nearCacheColumns: Columns = {
  'near hits': ({ row, nearHitShare }) => (rows[row].nuthatch ? percent(nearHitShare) : ''),
  'median delete, ms': ({ medians }) => tenths(medians.deleteMs),
  [`deletes over ${SLOW_DELETE_MS} ms`]: ({ medians }) => percent(medians.slowDeleteShare),
  'heap, MB': ({ heapMb }) => tenths(heapMb),
  'longest GC pause, ms': ({ longestPauseMs }) => tenths(longestPauseMs),
};

/** Compares the ways to cache a query, and shows where the CPU time goes. */
export function productionTable([{ rows: summaries }]: readonly Result[]): string {
  return table(summaries, labelOf, {
    ...ratioColumns,
    'application + cache + PostgreSQL, µs': ({ medians }) =>
      [medians.applicationUs, medians.serverUs, medians.postgresUs].map(whole).join(' + '),
    'outside the main threads, µs': ({ medians }) => whole(medians.helperUs),
    ...loadsColumn,
    'stale reads': ({ staleReads, reads }) => `${whole(staleReads)} of ${whole(reads)}`,
  });
}

/** Shows the situations in which a near cache could hurt. Each baseline is also compared directly with this checkout. */
export function risksTable(results: readonly Result[]): string {
  const body = results.flatMap(({ situation, label, rows: summaries }) =>
    summaries
      .filter(({ row }) => rows[row].nuthatch)
      .map((one, i) => {
        const { min, median, max } = one.cpuRatioToCurrent;
        const change =
          one.name === one.row ? '' : withSpread({ min: 1 / max, median: 1 / median, max: 1 / min });
        // After a kill, the few requests mostly wait.
        const cpu = situation === 'killed' ? ['', ''] : [withSpread(one.cpuRatio), change];
        const others = Object.values(nearCacheColumns).map((cell) => cell(one));
        return [i === 0 ? label : '', one.name, ...cpu, ...others, whole(one.staleReads)];
      }),
  );
  const head = ['CPU time per request', 'this checkout / baseline', ...Object.keys(nearCacheColumns)];
  return markdownTable(['', '', ...head, 'stale reads'], body);
}

/** Compares the libraries in several situations. Each row of the benchmark is a column, and most cells are ratios to node-redis. */
export function reachTable(results: readonly Result[]): string {
  const figures: Partial<Record<SituationName, Columns>> = {
    distant: { ...ratioColumns, ...loadsColumn },
    paced: latencyColumns,
  };
  const cpuColumn: Columns = { 'CPU time per request': ratioColumns['CPU time per request'] };
  const body = results.flatMap(({ situation, label, rows: summaries }) =>
    Object.entries(figures[situation] ?? cpuColumn).map(([title, cell]) => [
      `${label}: ${title}`,
      ...summaries.map(cell),
    ]),
  );
  const total = (i: number, field: 'staleReads' | 'reads'): string =>
    whole(sum(results.map((result) => result.rows[i][field])));
  const stale = results[0].rows.map((_, i) => `${total(i, 'staleReads')} of ${total(i, 'reads')}`);
  return markdownTable(
    ['', ...results[0].rows.map(labelOf)],
    [...body, ['stale reads in all of these', ...stale]],
  );
}

/** Shows everything that was measured in one situation. */
export function detailsTable(summaries: readonly Summary[]): string {
  const isMeasured = (field: 'latencyMs' | 'roundTripMs'): boolean =>
    summaries.some(({ medians }) => !Number.isNaN(medians[field]));
  return table(summaries, ({ name }) => name, {
    ...ratioColumns,
    ...(isMeasured('latencyMs') && {
      ...latencyColumns,
      'median, ms': ({ medians }) => hundredths(medians.latencyMs),
      'p99, ms': ({ medians }) => hundredths(medians.p99Ms),
    }),
    ...(isMeasured('roundTripMs') && { 'round trip, ms': ({ medians }) => hundredths(medians.roundTripMs) }),
    'application, µs': ({ medians }) => tenths(medians.applicationUs),
    'outside the main threads': ({ medians }) => tenths(medians.helperUs),
    'server, µs': ({ medians }) => tenths(medians.serverUs),
    'PostgreSQL, µs': ({ medians }) => tenths(medians.postgresUs),
    'servers busy': ({ medians }) => percent(medians.serverShare),
    ...nearCacheColumns,
    ...loadsColumn,
    'stale reads': ({ staleReads }) => whole(staleReads),
  });
}

/** Shows the CPU ratios of a round, and the shares of near hits. */
export function progressLine(summaries: readonly Summary[]): string {
  return summaries
    .filter(({ row }) => row !== REFERENCE)
    .map(({ name, cpuRatio, nearHitShare }) => {
      const hits = nearHitShare > 0 ? ` (${percent(nearHitShare)} near)` : '';
      return `${name} ${cpuRatio.median.toFixed(2)}${hits}`;
    })
    .join(', ');
}

/** Pads the cells of a Markdown table, so that its columns line up in a terminal. */
export function aligned(markdown: string): string {
  const [head, , ...body] = markdown.split('\n').map((line) => line.slice(2, -2).split(' | '));
  const lines = [head, ...body];
  const widths = head.map((_, i) => Math.max(...lines.map((cells) => cells[i].length)));
  const pad = (cell: string, i: number): string =>
    head[i] === '' ? cell.padEnd(widths[i]) : cell.padStart(widths[i]);
  return lines.map((cells) => cells.map(pad).join('  ')).join('\n');
}

export function labelOf({ row }: Summary): string {
  return rows[row].label;
}

export function whole(value: number): string {
  return Math.round(value).toLocaleString('en-US');
}

function table(summaries: readonly Summary[], title: (one: Summary) => string, columns: Columns): string {
  return markdownTable(
    ['', ...Object.keys(columns)],
    summaries.map((one) => [title(one), ...Object.values(columns).map((cell) => cell(one))]),
  );
}

function withSpread({ min, median, max }: Spread): string {
  return min === max ? median.toFixed(2) : `${median.toFixed(2)} (${min.toFixed(2)}–${max.toFixed(2)})`;
}

function tenths(value: number): string {
  return Number.isNaN(value) ? '' : value.toFixed(1);
}

function hundredths(value: number): string {
  return Number.isNaN(value) ? '' : value.toFixed(2);
}

function percent(share: number): string {
  return Number.isNaN(share) ? '' : `${Math.round(100 * share)} %`;
}
