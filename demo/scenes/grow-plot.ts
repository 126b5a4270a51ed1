/** The plot of the scene `grow`. Each command has a column, with the hit ratio at the top and the latency below it. */
import { percentile } from '../../test/chaos/verdict.js';
import type { Call } from './grow-application.js';
import type { Step } from './grow-steps.js';

export interface Panel {
  readonly title: string;
  /** When the command started and when it exited, on the clock of the calls. */
  readonly fromMs: number;
  readonly toMs: number;
  readonly calls: readonly Call[];
  readonly steps: readonly Step[];
}

/** Each point of a line summarizes the calls that started within this time. */
const POINT_MS = 250;
const PANEL_WIDTH = 480;
const HEIGHT = 440;
const LEFT = 62;
const RIGHT = PANEL_WIDTH - 14;
const HITS = { top: 84, bottom: 194 };
const LATENCY = { top: 226, bottom: 396 };
/** The latency axis is logarithmic. Values beyond it are drawn at its ends. */
const LATENCY_TICKS = [0.1, 1, 10, 100, 1000];
const MAX_LATENCY_MS = 2000;
const SHADE = '#eef2f6';
const HIT_COLOR = '#1e8449';

const latencyLines = [
  { name: 'reads, median', kind: 'read', share: 0.5, color: '#7fb3d5' },
  { name: 'reads, 99th percentile', kind: 'read', share: 0.99, color: '#1f618d' },
  { name: 'deletes and sets, slowest', kind: 'change', share: 1, color: '#ca6f1e' },
] as const;

export function svgPlot(panels: readonly Panel[]): string {
  const width = panels.length * PANEL_WIDTH;
  const ratios = panels.flatMap((panel) => pointsOf(panel, 'read', hitPercent).map(({ value }) => value));
  const lowestPercent = Math.min(80, 10 * Math.floor(Math.min(...ratios) / 10));
  return [
    `<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 ${width} ${HEIGHT}" font-family="sans-serif" font-size="12">`,
    '<title>Hit ratio and latency while a shard is added and removed</title>',
    `<rect width="${width}" height="${HEIGHT}" fill="#fff"/>`,
    ...legend(),
    ...panels.map(
      (panel, i) =>
        `<g transform="translate(${i * PANEL_WIDTH} 0)">${draw(panel, lowestPercent).join('\n')}</g>`,
    ),
    '</svg>\n',
  ].join('\n');
}

function legend(): string[] {
  const entries = [
    ...latencyLines.map(({ name, color }) => ({ name, style: `stroke="${color}" stroke-width="2"` })),
    { name: 'slots change owner', style: 'stroke="#555" stroke-dasharray="3 3"' },
    { name: 'the command runs', style: `stroke="${SHADE}" stroke-width="14"` },
  ];
  let x = LEFT;
  return entries.map(({ name, style }) => {
    const entry = `<path d="M${x} 16h22" ${style}/>${text(x + 28, 20, name, 'start')}`;
    x += 52 + 6.2 * name.length;
    return entry;
  });
}

function draw(panel: Panel, lowestPercent: number): string[] {
  const { title, fromMs, toMs, calls, steps } = panel;
  const [firstMs, lastMs] = [calls[0].atMs, calls[calls.length - 1].atMs];
  const x = scale(firstMs, lastMs, LEFT, RIGHT);
  const hitY = scale(lowestPercent, 100, HITS.bottom, HITS.top);
  const logY = scale(Math.log(LATENCY_TICKS[0]), Math.log(MAX_LATENCY_MS), LATENCY.bottom, LATENCY.top);
  const latencyY = (ms: number): number => logY(Math.log(ms));
  const line = (points: readonly Point[], y: (value: number) => number, color: string): string =>
    `<path d="M${points.map(({ atMs, value }) => `${x(atMs)} ${y(value)}`).join('L')}" fill="none" stroke="${color}" stroke-width="1.5" stroke-linejoin="round"/>`;
  const gridLine = (y: number, label: string): string =>
    `<path d="M${LEFT} ${y}H${RIGHT}" stroke="#d5d8dc"/>${text(LEFT - 6, y + 4, label, 'end')}`;
  const tickMs = 5000 * Math.ceil((lastMs - firstMs) / 50_000);
  const ticks = Array.from({ length: Math.floor((lastMs - fromMs) / tickMs) + 1 }, (_, i) => i * tickMs);
  return [
    `<g font-weight="bold">${text(LEFT, 52, title, 'start')}</g>`,
    ...[HITS, LATENCY].flatMap(({ top, bottom }) => [
      `<path d="M${x(fromMs)} ${top}H${x(toMs)}V${bottom}H${x(fromMs)}z" fill="${SHADE}"/>`,
      ...steps.map(
        ({ atMs }) => `<path d="M${x(atMs)} ${top}V${bottom}" stroke="#555" stroke-dasharray="3 3"/>`,
      ),
    ]),
    text(LEFT, HITS.top - 8, 'Hit ratio', 'start'),
    ...[lowestPercent, (lowestPercent + 100) / 2, 100].map((percent) =>
      gridLine(hitY(percent), `${percent}%`),
    ),
    line(pointsOf(panel, 'read', hitPercent), hitY, HIT_COLOR),
    text(LEFT, LATENCY.top - 4, 'Latency', 'start'),
    ...LATENCY_TICKS.map((ms) => gridLine(latencyY(ms), ms < 1000 ? `${ms} ms` : `${ms / 1000} s`)),
    ...latencyLines.map(({ kind, share, color }) => {
      const points = pointsOf(
        panel,
        kind,
        (some) =>
          percentile(
            some.map(({ ms }) => ms),
            share,
          ) as number,
      );
      return line(points, latencyY, color);
    }),
    ...ticks.map((ms) => text(x(fromMs + ms), LATENCY.bottom + 16, `${ms / 1000} s`, 'middle')),
    text((LEFT + RIGHT) / 2, LATENCY.bottom + 34, 'Time since the start of the command', 'middle'),
  ];
}

interface Point {
  readonly atMs: number;
  readonly value: number;
}

function pointsOf(
  { calls }: Panel,
  kind: Call['kind'],
  summarize: (calls: readonly Call[]) => number,
): Point[] {
  const groups = new Map<number, Call[]>();
  for (const call of calls.filter((one) => one.kind === kind)) {
    const middleMs = calls[0].atMs + POINT_MS * (Math.floor((call.atMs - calls[0].atMs) / POINT_MS) + 0.5);
    if (!groups.has(middleMs)) groups.set(middleMs, []);
    groups.get(middleMs)?.push(call);
  }
  // The last group is left out, because the traffic has stopped within it.
  return [...groups].slice(0, -1).map(([atMs, some]) => ({ atMs, value: summarize(some) }));
}

/** A read counts as a hit if it has not run its loader. */
function hitPercent(reads: readonly Call[]): number {
  return (100 * reads.filter(({ hasLoaded }) => !hasLoaded).length) / reads.length;
}

/** Returns a function that maps the values from `min` to `max` onto the coordinates from `from` to `to`. */
function scale(min: number, max: number, from: number, to: number): (value: number) => number {
  return (value) => {
    const share = Math.min(1, Math.max(0, (value - min) / (max - min)));
    return Math.round(10 * (from + share * (to - from))) / 10;
  };
}

function text(x: number, y: number, content: string, anchor: 'start' | 'middle' | 'end'): string {
  return `<text x="${x}" y="${y}" fill="#222" text-anchor="${anchor}">${content}</text>`;
}
