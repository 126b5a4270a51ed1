/**
 * Formats the figures: several lines for a terminal, or one line.
 *
 *   Dashboard   http://127.0.0.1:43116
 *   Paint shop  http://127.0.0.1:43117   4,909 products, PGlite in this process
 *               Open the shop, and click its two buttons.
 *
 *   near      ██████████████░░░░░░░░░░░░   51.0%  pages that are read often
 *   node      ████████████░░░░░░░░░░░░░░   42.1%  redis://127.0.0.1:6379
 *   database  ██░░░░░░░░░░░░░░░░░░░░░░░░    6.9%  11,142 of 12,345 queries saved
 */

/** @typedef {import('./figures.mjs').Figures} Figures */
/** @typedef {import('./failovers.mjs').Failover} Failover */

const BAR = 30;
/** The columns beside a bar: its label, its share and a text. */
const AROUND_BAR = 57;
const MAX_COLUMNS = 100;

/**
 * @param {Figures} figures
 * @param {Figures | undefined} before what was shown last
 * @param {number} seconds since then
 * @param {{ columns: number, color: boolean }} terminal
 * @returns {string[]} lines narrower than the terminal
 */
export function statusLines(figures, before, seconds, { columns, color }) {
  const width = Math.min(columns, MAX_COLUMNS) - 1;
  const { near, node, database, all } = sources(figures, before);
  const { queries, prices, load, famous, failover } = figures;
  const bar = Math.max(5, Math.min(BAR, width - AROUND_BAR));
  /** @param {string} label @param {number} part @param {string} paint @param {string} text @returns {Piece[]} */
  const row = (label, part, paint, text) => {
    const full = all === 0 ? 0 : Math.round((bar * part) / all);
    return [
      [label.padEnd(10), DIM],
      ['█'.repeat(full), paint],
      ['░'.repeat(bar - full), DIM],
      [` ${share(part, all).padStart(6)}  `, BOLD],
      [text, ''],
    ];
  };
  const [first = '', ...others] = figures.cacheUrls;
  const rest = others.length === 0 ? '' : ` and ${others.length} more`;
  const { cluster } = figures.cache;
  const saved = `${count(queries.saved)} of ${count(figures.reads)} queries saved`;
  const kept = figures.cache.near === undefined ? 'the near cache is off' : 'pages that are read often';
  /** @type {Piece[][]} */
  const lines = [
    [
      ['Paint shop ', BOLD],
      [` ${figures.shop}   ${count(figures.products)} products, ${figures.database}`, ''],
    ],
    [[`${' '.repeat(12)}Open the shop, and click its two buttons.`, GREEN]],
    [],
    row('near', near, GREEN, kept),
    row(cluster === undefined ? 'node' : 'cluster', node, BLUE, `${first}${rest}`),
    row('database', database, YELLOW, saved),
    [],
    [
      ['answers   ', DIM],
      [`${rate(figures.requests - (before?.requests ?? 0), seconds)}/s`.padEnd(9), BOLD],
      [times(figures.answerMs), ''],
    ],
    [
      ['queries   ', DIM],
      [`${rate(queries.run - (before?.queries.run ?? 0), seconds)}/s`.padEnd(9), BOLD],
      [times(queries.ms), ''],
    ],
    [
      ['prices    ', DIM],
      [count(prices.changed).padEnd(9), BOLD],
      [`changed; ${counted(prices.oldSeen, 'stale price')} seen after a change`, ''],
    ],
  ];
  if (figures.dashboard !== null)
    lines.unshift([
      ['Dashboard  ', BOLD],
      [` ${figures.dashboard}`, ''],
    ]);
  if (famous !== null) {
    const server = cluster === undefined ? 'the node' : 'the cluster';
    lines.push([
      ['famous    ', DIM],
      [famous.name, BOLD],
      [famousText(famous, server), ''],
    ]);
  }
  if (failover !== null) {
    const { shard, isOver, failed, oldSeen } = failover;
    lines.push([
      ['failover  ', DIM],
      [`shard ${shard}${isOver ? '' : ' so far'}: `, BOLD],
      [
        `${failedText(failover)}, ${counted(oldSeen, 'stale price')} seen`,
        failed + oldSeen > 0 ? RED : isOver ? GREEN : YELLOW,
      ],
    ]);
  }
  const troubles = [
    [figures.failures, 'requests failed'],
    [load?.skipped ?? 0, 'simulated requests were skipped because the shop was too slow'],
    [load?.failed ?? 0, `simulated requests failed; last error: ${load?.problem}`],
  ].flatMap(([times, what]) => (times === 0 ? [] : [`${count(Number(times))} ${what}`]));
  for (const [place, trouble] of troubles.entries())
    lines.push([
      [(place === 0 ? 'trouble' : '').padEnd(10), DIM],
      [trouble, RED],
    ]);
  return lines.map((pieces) => fitted(pieces, width, color));
}

/** @param {Figures} figures @param {Figures | undefined} before @param {number} seconds */
export function statusLine(figures, before, seconds) {
  const { near, node, all } = sources(figures, before);
  const { queries, prices } = figures;
  return [
    `shop: ${rate(figures.requests - (before?.requests ?? 0), seconds)} requests/s`,
    `${share(near + node, all)} hits`,
    `${count(queries.saved)} of ${count(figures.reads)} queries saved`,
    `answers ${times(figures.answerMs)}`,
    `queries ${times(queries.ms)}`,
    `${count(prices.changed)} prices changed, ${count(prices.oldSeen)} stale prices seen`,
  ].join('   ');
}

/** Describes a failover for the terminal, the shop's page and the dashboard. @param {Failover} failover */
export function failoverSentence(failover) {
  const { shard, isOver, skipped, checked, oldSeen } = failover;
  const when = isOver ? `During shard ${shard}'s failover,` : `Shard ${shard} is failing over. So far,`;
  const stale = `${counted(oldSeen, 'stale price')} ${oldSeen === 1 ? 'was' : 'were'} seen`;
  const unsent =
    skipped === 0
      ? ''
      : ` The customers skipped ${counted(skipped, 'request')}, because the shop was too slow.`;
  return `${when} ${failedText(failover)}, and ${stale} after ${counted(checked, 'price change')}.${unsent}`;
}

/** @param {Failover} failover */
function failedText({ failed, requests }) {
  return `${count(failed)} of ${counted(requests, 'request')} failed`;
}

/** Who answers its reads. @param {NonNullable<Figures['famous']>} famous @param {string} server */
function famousText({ isHot, nearPerSecond, remotePerSecond }, server) {
  return isHot
    ? `: ${count(nearPerSecond)} reads/s from the near cache, ${count(remotePerSecond)}/s from ${server}`
    : ': it gets most of the requests';
}

/** Where the reads since `before` came from. @param {Figures} figures @param {Figures | undefined} before */
function sources({ cache }, before) {
  const near = cache.nearHits - (before?.cache.nearHits ?? 0);
  const node =
    cache.hits + cache.staleHits - (before === undefined ? 0 : before.cache.hits + before.cache.staleHits);
  const database =
    cache.misses + cache.around - (before === undefined ? 0 : before.cache.misses + before.cache.around);
  return { near, node, database, all: near + node + database };
}

/** Never rounded up to 100 %. @param {number} part @param {number} whole */
function share(part, whole) {
  if (whole === 0) return '-';
  return part === whole ? '100%' : `${(Math.floor((1000 * part) / whole) / 10).toFixed(1)}%`;
}

/** @param {number} value */
function count(value) {
  return value.toLocaleString('en');
}

/** @param {number} value @param {string} noun */
function counted(value, noun) {
  return `${count(value)} ${noun}${value === 1 ? '' : 's'}`;
}

/** @param {number} events @param {number} seconds Infinity: not known yet */
function rate(events, seconds) {
  return Number.isFinite(seconds) ? count(Math.round(events / Math.max(seconds, 0.001))) : '-';
}

/** @param {{ p50: number, p99: number } | null} ms */
function times(ms) {
  return ms === null ? 'none yet' : `p50 ${ms.p50.toFixed(2)} ms, p99 ${ms.p99.toFixed(2)} ms`;
}

const BOLD = '1';
const DIM = '2';
const RED = '31';
const GREEN = '32';
const YELLOW = '33';
const BLUE = '34';

/** @typedef {[text: string, style: string]} Piece */

/** The pieces as one line of at most `width` characters. @param {Piece[]} pieces @param {number} width @param {boolean} color */
function fitted(pieces, width, color) {
  let line = '';
  let left = Math.max(0, width - 2);
  for (const [text, style] of pieces) {
    const part = text.slice(0, left);
    left -= part.length;
    line += color && style !== '' && part !== '' ? `\u001b[${style}m${part}\u001b[0m` : part;
  }
  return line === '' ? '' : `  ${line}`;
}
