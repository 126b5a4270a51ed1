/** `nuthatch start --status`: shows the traffic of a node in a line at the bottom of the terminal, or in the log. */
import { readableBytes, readableCount, readableShare } from '../../base/index.js';
import type { RunningNode } from '../../server/index.js';
import type { Screen } from '../terminal/screen.js';
import { painter } from '../terminal/text-style.js';
import type { NodeLog } from './log.js';

const LINE_INTERVAL_MS = 1000;
const LOG_INTERVAL_MS = 10_000;

export interface Traffic extends ReturnType<RunningNode['traffic']> {
  readonly atMs: number;
}

export type TrafficFacts = ReturnType<typeof trafficFacts>;

/** Shows the traffic until the returned function is called. */
export function showTraffic(node: RunningNode, screen: Screen, log: NodeLog, color: boolean): () => void {
  const read = (): Traffic => ({ ...node.traffic(), atMs: performance.now() });
  let before = read();
  const show = () => {
    const now = read();
    const facts = trafficFacts(before, now);
    before = now;
    if (screen.isTerminal) screen.live(trafficLine(facts, screen.columns, color));
    else log.info('traffic', { ...facts });
  };
  if (screen.isTerminal) show();
  const timer = setInterval(show, screen.isTerminal ? LINE_INTERVAL_MS : LOG_INTERVAL_MS).unref();
  return () => {
    clearInterval(timer);
    screen.live('');
  };
}

export function trafficFacts(before: Traffic, now: Traffic) {
  const seconds = Math.max(now.atMs - before.atMs, 1) / 1000;
  const rate = (count: number) => Math.round(count / seconds);
  const hits = now.hits - before.hits;
  const reads = hits + now.misses - before.misses;
  return {
    opsPerSecond: rate(now.commands - before.commands),
    // The ratio is null if there were no reads.
    hitRatio: reads === 0 ? null : Math.floor((hits / reads) * 10_000) / 10_000,
    keys: now.keys,
    usedBytes: now.usedBytes,
    maxBytes: now.maxBytes,
    clients: now.clients,
    evictedPerSecond: rate(now.evicted - before.evicted),
    expiredPerSecond: rate(now.expired - before.expired),
  };
}

/**
 * Returns a line that is narrower than `columns` and has as many fields as fit:
 *
 *   12.3k ops/s   98.2% hits   1.2M keys   312 MB of 11.8 GB   50 clients   3/s evicted   12/s expired
 */
export function trafficLine(facts: TrafficFacts, columns: number, color: boolean): string {
  const { bold, dim } = painter(color);
  const fields: [value: string, label: string][] = [
    [readableCount(facts.opsPerSecond), 'ops/s'],
    [facts.hitRatio === null ? '-' : readableShare(facts.hitRatio, 1), 'hits'],
    [readableCount(facts.keys), 'keys'],
    [readableBytes(facts.usedBytes), `of ${readableBytes(facts.maxBytes)}`],
    [readableCount(facts.clients), facts.clients === 1 ? 'client' : 'clients'],
    [`${readableCount(facts.evictedPerSecond)}/s`, 'evicted'],
    [`${readableCount(facts.expiredPerSecond)}/s`, 'expired'],
  ];
  let line = '';
  let width = 0;
  for (const [value, label] of fields) {
    const gap = width === 0 ? 2 : 3;
    width += gap + value.length + 1 + label.length;
    if (width >= columns) break;
    line += `${' '.repeat(gap)}${bold(value)} ${dim(label)}`;
  }
  return line;
}
