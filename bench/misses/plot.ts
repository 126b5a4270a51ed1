/** Plots the misses of each server relative to the best of Redis and Valkey, with one row for each trace. */
import { changeAgainstRedis, OUR_BEST, type ServerCase } from './on-servers.js';

const WIDTH = 760;
const LEFT = 110;
const RIGHT = WIDTH - 24;
const TOP = 92;
const ROW = 64;
const STEP_PERCENT = 2;

export function missesPlot(cases: readonly ServerCase[]): string {
  const traces = [...new Set(cases.map(({ trace }) => trace))];
  const servers = [...new Set(cases.map(({ server }) => server))];
  const percents = cases.map((one) => 100 * changeAgainstRedis(one, cases));
  const step = STEP_PERCENT * Math.ceil((Math.max(...percents) - Math.min(...percents) + 1) / 24);
  const least = step * Math.floor(Math.min(...percents) / step);
  const most = step * (Math.floor(Math.max(...percents) / step) + 1);
  const x = (percent: number): number =>
    Math.round(LEFT + ((RIGHT - LEFT) * (percent - least)) / (most - least));
  const bottom = TOP + traces.length * ROW;
  const ticks = Array.from({ length: (most - least) / step + 1 }, (_, i) => least + i * step);
  const barHeight = (ROW - 14) / servers.length;
  const colorOf = (server: string): string =>
    colorFor(cases.find((one) => one.server === server) as ServerCase);
  return [
    `<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 ${WIDTH} ${bottom + 28}" font-family="sans-serif" font-size="12">`,
    '<title>Misses relative to the best of Redis and Valkey</title>',
    `<rect width="${WIDTH}" height="${bottom + 28}" fill="#fff"/>`,
    '<text x="16" y="22" font-size="14" font-weight="bold">Misses relative to the best of Redis and Valkey (fewer is better)</text>',
    ...servers.map((server, i) => {
      const [left, top] = [16 + 184 * Math.floor(i / 2), 38 + 20 * (i % 2)];
      return `<rect x="${left}" y="${top}" width="12" height="12" fill="${colorOf(server)}"/>${text(left + 18, top + 10, server, 'start')}`;
    }),
    ...ticks.map(
      (tick) =>
        `<path d="M${x(tick)} ${TOP - 4}V${bottom}" stroke="${tick === 0 ? '#333' : '#e3e6ea'}"/>${text(x(tick), bottom + 16, `${tick > 0 ? '+' : ''}${tick} %`, 'middle')}`,
    ),
    ...traces.map((trace, i) => text(LEFT - 10, TOP + (i + 0.5) * ROW, trace, 'end')),
    ...cases.map(({ trace, server }, i) => {
      const top = TOP + traces.indexOf(trace) * ROW + servers.indexOf(server) * barHeight;
      const [left, width] = [x(Math.min(0, percents[i])), Math.max(2, Math.abs(x(percents[i]) - x(0)))];
      return `<rect x="${left}" y="${top.toFixed(1)}" width="${width}" height="${(barHeight - 1).toFixed(1)}" fill="${colorOf(server)}"/>`;
    }),
    '</svg>\n',
  ].join('\n');
}

function colorFor({ family, server }: ServerCase): string {
  if (family === 'nuthatch') return server.endsWith(OUR_BEST) ? '#1f4fbf' : '#9db8ee';
  if (family === 'memcached') return '#8a9099';
  const [lru, lfu] = server.startsWith('valkey') ? ['#f3c98b', '#d9860b'] : ['#eea9a2', '#c0392b'];
  return server.endsWith('LFU') ? lfu : lru;
}

function text(x: number, y: number, content: string, anchor: string): string {
  const escaped = content.replaceAll('&', '&amp;').replaceAll('<', '&lt;');
  return `<text x="${x}" y="${y}" text-anchor="${anchor}">${escaped}</text>`;
}
