/** Is it doing its job? Five charts, each with its current value. Pointing at one shows that moment in all of them. */
import type { JSX } from 'preact';
import { useEffect, useRef, useState } from 'preact/hooks';
import { readableBytes, readableCount, readableShare } from '../base/index.js';
import type { LiveState } from './live-state.js';
import { HISTORY_MS, type Sample } from './page-state.js';
import { clockText, Empty, Prose, Section } from './parts.js';
import { type Plot, type PlotShape, plotIn } from './plot.js';

/** The charts begin with this span, and widen as samples arrive. */
const MIN_SPAN_MS = 60_000;

interface ChartKind extends PlotShape {
  readonly title: string;
  /** The title while no moment is pointed at, if the number is not that of the latest second. */
  readonly restingTitle?: string;
  /** The title if the cache holds the results of queries. */
  readonly titleBesideQueries?: string;
  /** The words after the current value. */
  readonly unit: (sample: Sample) => string;
  /** The words in place of a value that does not exist although the nodes answer. */
  readonly absent?: string;
}

const kinds: readonly ChartKind[] = [
  {
    title: 'Hit ratio',
    restingTitle: 'Hit ratio, last minute',
    titleBesideQueries: 'Hit ratio of keys',
    fields: ['hitRatio', 'nearRatio'],
    format: (share) => readableShare(share, 1),
    top: () => 1,
    unit: ({ nearRatio }) =>
      nearRatio === null || nearRatio < 0.005 ? 'of reads' : `(${Math.round(100 * nearRatio)}% near caches)`,
    absent: 'no reads',
  },
  {
    title: 'Operations',
    fields: ['operations'],
    format: readableCount,
    top: (most) => roundedUp(most, 10),
    unit: () => 'per second',
  },
  {
    title: 'Latency in the node',
    fields: ['p99Us', 'medianUs'],
    format: durationText,
    top: (most) => roundedUp(most, 10),
    unit: ({ medianUs }) => `p99, ${durationText(medianUs ?? 0)} median`,
    absent: 'no operations',
  },
  {
    title: 'Memory',
    fields: ['usedBytes', 'maxBytes'],
    format: readableBytes,
    // The axis ends at the limit, so that the area shows how full the cache is.
    top: (most) => Math.max(most, 1024 * 1024),
    unit: ({ maxBytes }) => `of ${readableBytes(maxBytes ?? 0)}`,
  },
  {
    title: 'Evictions',
    fields: ['evictions'],
    format: readableCount,
    top: (most) => roundedUp(most, 10),
    unit: () => 'per second',
  },
];

export function Charts({ state }: { readonly state: LiveState }): JSX.Element {
  const { samples, lastMinute, gaps, events } = state;
  const [pointed, setPointed] = useState<number | undefined>(undefined);
  const latest = samples.at(-1);
  const sample = pointed === undefined ? latest && { ...latest, ...lastMinute } : samples.at(pointed);
  const endMs = latest?.atMs ?? Date.now();
  const spanMs = Math.min(HISTORY_MS, Math.max(MIN_SPAN_MS, endMs - (samples[0]?.atMs ?? endMs)));
  const minutes = Math.round(spanMs / 60_000);
  const period = minutes === 1 ? 'Last minute' : `Last ${minutes} minutes`;
  const marksMs = events.filter(({ tone }) => tone === 'bad').map(({ atMs }) => atMs);
  const note = queriesNote(state);
  const aside = (
    <p class="muted">{pointed !== undefined && sample ? `At ${clockText(sample.atMs)}` : period}</p>
  );
  return (
    <Section name="charts" title="Is it doing its job?" aside={aside}>
      {gaps.charts !== '' ? (
        <Empty title="The charts are not available" text={gaps.charts} />
      ) : (
        <div class="chart-row">
          {kinds.map((kind) => (
            <Chart
              key={kind.title}
              kind={kind}
              heading={
                (note && kind.titleBesideQueries) ||
                (pointed === undefined && kind.restingTitle) ||
                kind.title
              }
              data={{ samples, startMs: endMs - spanMs, endMs, marksMs }}
              sample={sample}
              gap={kind.fields.includes('p99Us') ? gaps.latency : ''}
              onPoint={setPointed}
            />
          ))}
        </div>
      )}
      {note !== undefined && gaps.charts === '' && <p class="aside-note">{note}</p>}
    </Section>
  );
}

/** A high hit ratio says nothing about how many statements are served. */
function queriesNote({ queries, prefixes }: LiveState): string | undefined {
  const caching = queries.followers.filter(({ cachesQueries }) => cachesQueries);
  if (caching.length === 0 && !prefixes.rows.some(({ holdsQueries }) => holdsQueries)) return undefined;
  const note =
    'The hit ratio is not the share of SQL statements that the cache serves. It leaves out those that pass the cache, and the results that a process has in its own memory.';
  const sum = (name: 'served' | 'statements'): number =>
    caching.reduce((total, { counts }) => total + counts[name], 0);
  return sum('statements') === 0
    ? note
    : `${note} Of all statements, ${readableShare(sum('served'), sum('statements'))} were served.`;
}

interface ChartProps {
  readonly kind: ChartKind;
  readonly heading: string;
  readonly data: Parameters<Plot['show']>[0];
  /** The sample whose value is shown as a number. */
  readonly sample: Sample | undefined;
  readonly gap: string;
  readonly onPoint: (index: number | undefined) => void;
}

function Chart({ kind, heading, data, sample, gap, onPoint }: ChartProps): JSX.Element {
  const { title, fields, format, unit, absent = 'no data' } = kind;
  const box = useRef<HTMLDivElement>(null);
  const plot = useRef<Plot | undefined>(undefined);
  useEffect(() => {
    plot.current = plotIn(box.current as HTMLElement, kind, onPoint);
    return plot.current.close;
  }, []);
  useEffect(() => plot.current?.show(data), [data.samples]);
  const value = sample?.[fields[0]] ?? null;
  const values = data.samples.flatMap((one) => one[fields[0]] ?? []);
  const range =
    values.length === 0 ? absent : `from ${format(Math.min(...values))} to ${format(Math.max(...values))}`;
  const most = Math.max(0, ...data.samples.flatMap((one) => fields.map((field) => one[field] ?? 0)));
  const isKnown = gap === '' && sample !== undefined && sample.operations !== null;
  return (
    <div class="chart">
      <h3>{heading}</h3>
      <p class="reading">
        <strong>{value === null ? '–' : format(value)}</strong>{' '}
        <span class="muted">{sample && value !== null ? unit(sample) : isKnown ? absent : 'no data'}</span>
      </p>
      <div
        class="plot"
        ref={box}
        role="img"
        aria-label={`${title} over time: ${range}, on a scale up to ${format(kind.top(most))}`}
        hidden={gap !== ''}
      />
      {gap !== '' && (
        <p class="gap">
          <Prose text={gap} />
        </p>
      )}
    </div>
  );
}

function durationText(us: number): string {
  const [value, unit] = us < 999.5 ? [us, 'µs'] : us < 999_500 ? [us / 1000, 'ms'] : [us / 1e6, 's'];
  return `${Number(value.toFixed(value < 10 ? 1 : 0))} ${unit}`;
}

/** Returns a round number above `value`, whose half is round too. */
function roundedUp(value: number, least: number): number {
  const power = 10 ** Math.floor(Math.log10(Math.max(value, least)));
  return power * ([1, 2, 3, 4, 6, 8].find((step) => step * power >= 1.05 * value) ?? 10);
}
