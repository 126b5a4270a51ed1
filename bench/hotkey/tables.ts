/** The results as a table. */
import { markdownTable } from '../results.js';
import type { Heat, NodeLoad } from './heat.js';

export interface Figures {
  readonly title: string;
  /** Nodes of each shard. */
  readonly copies: number;
  readonly heat: Heat;
  /** From the start of the heat until a client or the node said that the key is hot. */
  readonly foundMs: number | undefined;
}

/** More is within the error of the samples. */
const MOST_FALL = 1000;

/** A row for each client. Loads are before the heat, in its first moments, and at its end. */
export function heatTable(figures: readonly Figures[]): string {
  const head = [
    'client',
    "reads/s on the key's primary",
    'its CPU',
    'detected after',
    'relieved after',
    'reads of the key that still reach it',
  ];
  return markdownTable(
    head,
    figures.map(({ title, heat, foundMs }) => [
      title,
      phases(heat, (nodes) => count(nodes[0]?.perSecond)),
      phases(heat, (nodes) => `${Math.round(100 * (nodes[0]?.cpuShare ?? 0))}%`),
      duration(foundMs),
      duration(heat.relievedMs),
      fallText(heat.fall),
    ]),
  );
}

/** How evenly the copies of the shard answer the reads of the key, if more than one does. */
export function spreadText({ title, copies, heat }: Figures): string | undefined {
  if (!(heat.spread < copies - 0.1)) return undefined;
  return `${title}: the busiest node of the shard answers ${heat.spread.toFixed(2)} times the average number of the key's reads.`;
}

function phases({ calm, first, last }: Heat, text: (nodes: readonly NodeLoad[]) => string): string {
  return [calm, first, last].map(text).join(' → ');
}

function count(perSecond = 0): string {
  return Math.round(perSecond).toLocaleString('en');
}

function duration(ms: number | undefined): string {
  if (ms === undefined) return 'never';
  return ms < 1000 ? `${Math.round(ms)} ms` : `${(ms / 1000).toFixed(1)} s`;
}

function fallText(fall: number): string {
  if (fall < 1.1) return 'all of them';
  return fall > MOST_FALL ? `less than 1 in ${MOST_FALL.toLocaleString('en')}` : `1 in ${digits(fall)}`;
}

/** One decimal below 10. */
function digits(value: number): string {
  return value.toFixed(value < 10 ? 1 : 0);
}
