/** Formats the tables of the web benchmark. */
import { markdownTable } from '../results.js';
import type { Spread } from '../statistics.js';
import { REFERENCE, type RowName, rows } from './rows.js';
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

/** Compares the libraries in the standard situation, and adds their stale reads among four processes. */
export function librariesTable([standard, stale]: readonly Result[]): string {
  return table(standard.rows, labelOf, {
    ...ratioColumns,
    ...loadsColumn,
    'stale reads in four processes': ({ name }) => {
      const { staleReads, reads } = stale.rows.find((one) => one.name === name) as Summary;
      return `${whole(staleReads)} of ${whole(reads)}`;
    },
  });
}

/** Shows the default options in each situation, relative to node-redis. */
export function situationsTable(results: readonly Result[]): string {
  const head = ['requests/s', 'CPU time', 'loads'].flatMap((title) => [`${title}, on Nuthatch`, 'on Valkey']);
  const body = results.map(({ label, rows: summaries }) => {
    const named = (row: RowName): Summary => summaries.find(({ name }) => name === row) as Summary;
    const ours = [named('default'), named('default-valkey')];
    const theirLoads = named(REFERENCE).loadsPer1000;
    return [
      label,
      ...ours.map(({ rateRatio }) => withSpread(rateRatio)),
      ...ours.map(({ cpuRatio }) => withSpread(cpuRatio)),
      ...ours.map(({ loadsPer1000 }) => loadsRatio(loadsPer1000, theirLoads)),
    ];
  });
  return markdownTable(['', ...head], body);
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

/** Shows the speed goals of the library. Each row of the benchmark is a column, and its cells are ratios to node-redis. */
export function reachTable(results: readonly Result[]): string {
  const body = results.flatMap(({ situation, label, rows: summaries }) => {
    const cpuColumn: Columns = { 'CPU time per request': ratioColumns['CPU time per request'] };
    const figures: Columns = {
      ...(situation === 'paced' ? latencyColumns : situation === 'distant' ? ratioColumns : cpuColumn),
      'stale reads': ({ staleReads, reads }) => `${whole(staleReads)} of ${whole(reads)}`,
    };
    return Object.entries(figures).map(([title, cell], i) => [
      i === 0 ? label : '',
      title,
      ...summaries.map(cell),
    ]);
  });
  return markdownTable(['', '', ...results[0].rows.map(({ name }) => name)], body);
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

/** There is no ratio if node-redis has loaded nothing, as happens without deletes or in a very short round. */
function loadsRatio(ours: number, theirs: number): string {
  if (theirs > 0) return (ours / theirs).toFixed(2);
  return ours === 0 ? 'none' : `${ours.toFixed(1)} per 1,000 against none`;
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
