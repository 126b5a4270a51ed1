/** Plots the throughput and the CPU time of each row as two panels of bars, relative to node-redis. */
import { FLOOR, REFERENCE, rows } from './rows.js';
import { labelOf, type Summary } from './tables.js';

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
  const rates = summaries.map(({ rateRatio }) => rateRatio?.median);
  const costs = summaries.map(({ cpuRatio }) => cpuRatio?.median);
  return [
    `<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 ${WIDTH} ${height}" font-family="sans-serif" font-size="12">`,
    `<title>${title}</title>`,
    `<rect width="${WIDTH}" height="${height}" fill="#fff"/>`,
    `<text x="16" y="24" font-size="14" font-weight="bold">${title}</text>`,
    ...summaries.map(
      (one, i) =>
        `<text x="${LABELS_RIGHT - 10}" y="${baseline(i)}" text-anchor="end">${labelOf(one).replaceAll('`', '')}</text>`,
    ),
    ...panel(LABELS_RIGHT, ['Requests per second', 'more is better'], summaries, rates),
    ...panel(
      LABELS_RIGHT + PANEL_WIDTH,
      ['CPU per request, above the Map', 'application and server; less is better'],
      summaries,
      costs,
    ),
    '</svg>\n',
  ].join('\n');
}

function panel(
  left: number,
  [heading, hint]: readonly [string, string],
  summaries: readonly Summary[],
  ratios: readonly (number | undefined)[],
): string[] {
  const most = Math.max(1, ...ratios.map((ratio) => ratio ?? 0));
  const widthOf = (ratio: number): number => Math.round((MAX_BAR_WIDTH * Math.max(0, ratio)) / most);
  const bottom = TOP + summaries.length * ROW;
  return [
    `<text x="${left}" y="54" font-weight="bold">${heading}</text>`,
    `<text x="${left}" y="70" fill="#555">${hint}</text>`,
    `<path d="M${left + widthOf(1)} ${TOP - 4}V${bottom}" stroke="#999" stroke-dasharray="3 3"/>`,
    `<text x="${left + widthOf(1)}" y="${bottom + 14}" text-anchor="middle" fill="#555">${rows[REFERENCE].label}</text>`,
    ...ratios.flatMap((ratio, i) =>
      ratio === undefined
        ? []
        : [
            `<rect x="${left}" y="${TOP + i * ROW}" width="${widthOf(ratio)}" height="${BAR_HEIGHT}" fill="${colorOf(summaries[i])}"/>`,
            `<text x="${left + widthOf(ratio) + 5}" y="${baseline(i)}" stroke="#fff" stroke-width="4" paint-order="stroke">${ratio.toFixed(2)}</text>`,
          ],
    ),
  ];
}

function baseline(row: number): number {
  return TOP + row * ROW + 12;
}

function colorOf({ row }: Summary): string {
  if (row === FLOOR) return '#8a9099';
  if (rows[row].nuthatch === undefined) return '#d9860b';
  return rows[row].server === 'node' ? '#1f4fbf' : '#9db8ee';
}
