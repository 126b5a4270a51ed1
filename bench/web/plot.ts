/**
 * Plots the CPU time and the throughput of each row as two panels of bars, relative to node-redis. A bar shows the
 * median, and the line at its end goes from the lowest to the highest result.
 */
import type { Spread } from '../statistics.js';
import { LIMIT, REFERENCE, rows } from './rows.js';
import type { Summary } from './summary.js';
import { labelOf } from './tables.js';

const WIDTH = 860;
const LABELS_RIGHT = 268;
const PANEL_WIDTH = 296;
/** The longest bar leaves room for its number. */
const MAX_BAR_WIDTH = PANEL_WIDTH - 56;
const TOP = 84;
const ROW = 24;
const BAR_HEIGHT = 16;

export function webPlot(summaries: readonly Summary[]): string {
  const height = TOP + summaries.length * ROW + 28;
  const title = 'Caches in a web server, relative to node-redis on Valkey';
  const rates = summaries.map(({ rateRatio }) => rateRatio);
  const costs = summaries.map(({ cpuRatio }) => cpuRatio);
  return [
    `<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 ${WIDTH} ${height}" font-family="sans-serif" font-size="12">`,
    `<title>${title}</title>`,
    `<rect width="${WIDTH}" height="${height}" fill="#fff"/>`,
    `<text x="16" y="24" font-size="14" font-weight="bold">${title}</text>`,
    ...summaries.map(
      (one, i) =>
        `<text x="${LABELS_RIGHT - 10}" y="${baseline(i)}" text-anchor="end">${labelOf(one).replaceAll('`', '')}</text>`,
    ),
    ...panel(
      LABELS_RIGHT,
      ['CPU time per request', 'application and servers; less is better'],
      summaries,
      costs,
    ),
    ...panel(LABELS_RIGHT + PANEL_WIDTH, ['Requests per second', 'more is better'], summaries, rates),
    '</svg>\n',
  ].join('\n');
}

function panel(
  left: number,
  [heading, hint]: readonly [string, string],
  summaries: readonly Summary[],
  ratios: readonly Spread[],
): string[] {
  const most = Math.max(1, ...ratios.map(({ max }) => max));
  const widthOf = (ratio: number): number => Math.round((MAX_BAR_WIDTH * ratio) / most);
  const bottom = TOP + summaries.length * ROW;
  return [
    `<text x="${left}" y="54" font-weight="bold">${heading}</text>`,
    `<text x="${left}" y="70" fill="#555">${hint}</text>`,
    `<path d="M${left + widthOf(1)} ${TOP - 4}V${bottom}" stroke="#999" stroke-dasharray="3 3"/>`,
    `<text x="${left + widthOf(1)}" y="${bottom + 14}" text-anchor="middle" fill="#555">${rows[REFERENCE].label}</text>`,
    ...ratios.flatMap(({ min, median, max }, i) => [
      `<rect x="${left}" y="${TOP + i * ROW}" width="${widthOf(median)}" height="${BAR_HEIGHT}" fill="${colorOf(summaries[i])}"/>`,
      `<path d="M${left + widthOf(min)} ${TOP + i * ROW + BAR_HEIGHT / 2}H${left + widthOf(max)}" stroke="#111" stroke-width="2"/>`,
      `<text x="${left + widthOf(max) + 5}" y="${baseline(i)}" stroke="#fff" stroke-width="4" paint-order="stroke">${median.toFixed(2)}</text>`,
    ]),
  ];
}

function baseline(row: number): number {
  return TOP + row * ROW + 12;
}

function colorOf({ row }: Summary): string {
  if (row === LIMIT) return '#8a9099';
  if (rows[row].nuthatch === undefined) return '#d9860b';
  return rows[row].server === 'node' ? '#1f4fbf' : '#9db8ee';
}
