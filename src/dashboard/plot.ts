/** Draws one chart with uPlot. The colors come from the page's styles, so they follow the color scheme. */
import uPlot from 'uplot';
import type { Sample } from './page-state.js';
import { clockText } from './parts.js';

export interface PlotShape {
  /** The first field is drawn as an area, and the second as a line. */
  readonly fields: readonly Exclude<keyof Sample, 'atMs'>[];
  readonly format: (value: number) => string;
  /** Returns the top of the axis for the largest value. */
  readonly top: (most: number) => number;
}

interface PlotData {
  readonly samples: readonly Sample[];
  readonly startMs: number;
  readonly endMs: number;
  /** The times of failures. Each gets a vertical line. */
  readonly marksMs: readonly number[];
}

export interface Plot {
  show(data: PlotData): void;
  close(): void;
}

/** The possible distances between the labels of the time axis. */
const STEPS_MS = [15, 30, 60, 120, 300, 600].map((seconds) => 1000 * seconds);

/** @param onPoint Receives the index of the sample under the pointer. */
export function plotIn(
  box: HTMLElement,
  shape: PlotShape,
  onPoint: (index: number | undefined) => void,
): Plot {
  const { fields, format, top } = shape;
  let data: PlotData = { samples: [], startMs: 0, endMs: 1, marksMs: [] };
  const color = (name: string) => (): string => getComputedStyle(box).getPropertyValue(name);
  const size = () => ({ width: box.clientWidth, height: box.clientHeight });
  const axis = {
    font: `11px ${getComputedStyle(box).fontFamily}`,
    stroke: color('--muted'),
    ticks: { show: false },
  };
  const line = { width: 1.5, points: { show: false, size: 3, filter: lonePoints } };
  const options: uPlot.Options = {
    ...size(),
    padding: [8, 4, 0, 0],
    legend: { show: false },
    cursor: { y: false, drag: { x: false }, points: { size: 6 }, sync: { key: 'charts' } },
    scales: {
      x: { time: false, range: () => [data.startMs, data.endMs] },
      y: { range: (_, __, most) => [0, top(most ?? 0)] },
    },
    axes: [
      {
        ...axis,
        size: 22,
        space: 64,
        incrs: STEPS_MS,
        grid: { show: false },
        values: (plot, times, _, __, stepMs) =>
          times.map((ms) => {
            const isCutOff = plot.valToPos(data.endMs, 'x') - plot.valToPos(ms, 'x') < 22;
            return isCutOff ? '' : clockText(ms).slice(0, stepMs < 60_000 ? 8 : 5);
          }),
      },
      {
        ...axis,
        size: 52,
        grid: { stroke: color('--line'), width: 1 },
        splits: (_, __, ___, most) => [0, most / 2, most],
        values: (_, values) =>
          values.map((value) => (value === 0 ? '0' : format(value).replace(/\.0(?=\D)/, ''))),
      },
    ],
    series: [
      {},
      { ...line, stroke: color('--accent'), fill: color('--accent-wash') },
      { ...line, stroke: color('--muted') },
    ].slice(0, 1 + fields.length),
    hooks: {
      setCursor: [({ cursor }) => onPoint(cursor.idx ?? undefined)],
      draw: [(plot) => drawMarks(plot, data, color('--bad')())],
    },
  };
  const plot = new uPlot(options, [[], ...fields.map(() => [])], box);
  const observer = new ResizeObserver(() => plot.setSize(size()));
  observer.observe(box);
  const scheme = matchMedia('(prefers-color-scheme: dark)');
  scheme.onchange = () => plot.redraw();
  return {
    show(fresh) {
      data = fresh;
      const column = (field: keyof Sample) => data.samples.map((sample) => sample[field]);
      plot.setData([column('atMs') as number[], ...fields.map(column)]);
    },
    close() {
      scheme.onchange = null;
      observer.disconnect();
      plot.destroy();
    },
  };
}

/** A value between two gaps has no line, so it is drawn as a point. */
function lonePoints(plot: uPlot, series: number): number[] {
  const values = plot.data[series] as readonly (number | null)[];
  const has = (i: number): boolean => typeof values[i] === 'number';
  return [...values.keys()].filter((i) => has(i) && !has(i - 1) && !has(i + 1));
}

function drawMarks(plot: uPlot, { marksMs, startMs, endMs }: PlotData, color: string): void {
  const { ctx, bbox } = plot;
  ctx.save();
  ctx.fillStyle = color;
  ctx.globalAlpha = 0.6;
  for (const ms of marksMs.filter((one) => one >= startMs && one <= endMs))
    ctx.fillRect(Math.round(plot.valToPos(ms, 'x', true)), bbox.top, uPlot.pxRatio, bbox.height);
  ctx.restore();
}
