/** The tables of docs/benchmarks/server.md that `npm run bench -- node` writes, one for each scenario. They show medians. */
import { markdownTable } from '../results.js';
import type { CpuPoint, CpuResults } from './cpu.js';
import type { ExpiryFigures } from './expiry.js';
import type { LimitFigures } from './limit.js';
import type { MemoryFigures } from './memory.js';
import type { PauseResults } from './pauses.js';

const MB = 1024 * 1024;

/** Values that the table shows. */
const shownValueBytes = [64, 1024, 16_384, 102_400, MB];

/**
 * Returns a row for each load and a column for each server, with a number for each pipeline in each cell. The last column
 * compares Nuthatch with the better of the newest Redis and the newest Valkey.
 */
export function cpuTable({ points }: CpuResults): string {
  const shown = points.filter(
    ({ traffic, valueBytes }) => traffic !== 'first fill' && shownValueBytes.includes(valueBytes),
  );
  const servers = shown[0]?.servers.map(({ server }) => server) ?? [];
  const newest = newestOf(servers);
  const pipelines = [...new Set(shown.map(({ pipeline }) => pipeline))];
  return markdownTable(
    [
      `µs per request (pipelines of ${pipelines.join(', ')})`,
      ...servers,
      ...(newest.length > 0 ? [ratioTitle(newest)] : []),
    ],
    [...new Set(shown.map(loadName))].map((name) => {
      const load = shown.filter((point) => loadName(point) === name);
      const cell = (figure: (point: CpuPoint) => number): string =>
        load.map((point) => figure(point).toFixed(2)).join(', ');
      return [
        name,
        ...servers.map((_, index) => cell((point) => point.servers[index]?.cpuUsPerOperation.median ?? 0)),
        ...(newest.length > 0 ? [cell((point) => worstRatio(point, newest))] : []),
      ];
    }),
  );
}

function worstRatio({ servers }: CpuPoint, newest: readonly string[]): number {
  const compared = servers.filter(({ server }) => newest.includes(server));
  return Math.max(...compared.map(({ ourRatio }) => ourRatio?.median ?? 0));
}

function loadName({ traffic, valueBytes, lifetimes }: CpuPoint): string {
  const name = `${traffic === 'mix' ? 'mixed' : traffic.toUpperCase()} ${size(valueBytes)}`;
  return lifetimes ? `${name}, with TTLs` : name;
}

export function memoryTable(figures: readonly MemoryFigures[]): string {
  const servers = [...new Set(figures.map(({ server }) => server))].map((server) => ({
    server,
    cases: figures.filter((one) => one.server === server),
  }));
  const columns = servers[0]?.cases.map(({ keys, lifetime }, index) => ({
    title: `${keys / 1e6} M keys${lifetime ? ' with TTLs' : ''}`,
    value: ({ cases }: (typeof servers)[number]) => cases[index]?.perKey ?? Number.NaN,
    text: (bytes: number) => bytes.toFixed(0),
  }));
  return serverTable('bytes per key', servers, columns ?? []);
}

export function pausesTable({ phases, perSecond }: PauseResults): string {
  const measured = phases.flatMap(({ client, ...rest }) =>
    client === undefined ? [] : [{ ...rest, client }],
  );
  const column = (title: string, field: 'p50Us' | 'p99Us' | 'p999Us' | 'maxUs') => ({
    title: `${title} ms`,
    value: ({ client }: (typeof measured)[number]) => client[field] / 1000,
    text: (ms: number) => ms.toFixed(2),
  });
  const columns = [
    column('p50', 'p50Us'),
    column('p99', 'p99Us'),
    column('p99.9', 'p999Us'),
    column('max', 'maxUs'),
  ];
  const latencies = markdownTable(
    ['keys are', 'server', ...columns.map(({ title }) => title)],
    [...new Set(measured.map(({ phase }) => phase))].flatMap((phase) =>
      serverRows(
        measured.filter((one) => one.phase === phase),
        columns,
      ).map((row) => [phase, ...row]),
    ),
  );
  const blocks = measured.flatMap(({ phase, server, loop }) =>
    loop === undefined || server !== measured[0]?.server
      ? []
      : [`${(loop.longest[0]?.ownMs ?? 2).toFixed(1)} ms (${phase})`],
  );
  return `${latencies}\n\nThe servers received ${perSecond.toLocaleString('en')} requests per second. Nuthatch blocked its event loop for at most ${blocks.join(', ')}.`;
}

export function limitTable(figures: readonly LimitFigures[]): string {
  return serverTable('server', figures, [
    {
      title: `largest resident size at a limit of ${(figures[0]?.maxMemoryBytes ?? 0) / MB} MB`,
      value: ({ mostResidentBytes }) => mostResidentBytes / MB,
      text: (mb) => `${mb.toFixed(0)} MB`,
    },
    {
      title: 'share of keys and values',
      value: ({ dataShareAtEnd }) => dataShareAtEnd,
      text: percent,
    },
  ]);
}

export function expiryTable(figures: readonly ExpiryFigures[]): string {
  return serverTable('server', figures, [
    { title: 'expired keys still in memory', value: ({ deadShare }) => deadShare.median, text: percent },
    { title: 'CPU', value: ({ cpuShare }) => cpuShare, text: percent },
    { title: 'CPU without expiry', value: ({ controlCpuShare }) => controlCpuShare, text: percent },
  ]);
}

interface Column<Figures> {
  readonly title: string;
  readonly value: (figures: Figures) => number;
  readonly text: (value: number) => string;
}

function serverTable<Figures extends { readonly server: string }>(
  title: string,
  all: readonly Figures[],
  columns: readonly Column<Figures>[],
): string {
  return markdownTable([title, ...columns.map((column) => column.title)], serverRows(all, columns));
}

function serverRows<Figures extends { readonly server: string }>(
  all: readonly Figures[],
  columns: readonly Column<Figures>[],
): string[][] {
  return all.map((one) => [one.server, ...columns.map(({ value, text }) => text(value(one)))]);
}

/** The newest Redis and the newest Valkey, if Nuthatch can be compared with them. */
function newestOf(servers: readonly string[]): string[] {
  if (!servers.some(isOurs)) return [];
  return ['redis ', 'valkey '].flatMap((kind) =>
    servers
      .filter((name) => name.startsWith(kind))
      .sort((a, b) => a.localeCompare(b, 'en', { numeric: true }))
      .slice(-1),
  );
}

function isOurs(server: string): boolean {
  return server.startsWith('nuthatch ');
}

function ratioTitle(newest: readonly string[]): string {
  return `nuthatch / ${newest.join(' or ')}`;
}

function size(bytes: number): string {
  if (bytes >= MB) return `${bytes / MB} MB`;
  return bytes >= 1024 ? `${bytes / 1024} KB` : `${bytes} B`;
}

function percent(share: number): string {
  return `${(share * 100).toFixed(1)}%`;
}
