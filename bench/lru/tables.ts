/** The output of `npm run bench -- lru`, and its table of docs/benchmarks/client.md. */
import { markdownTable } from '../results.js';
import { median, ratioSpread } from '../statistics.js';
import type { Figures, Round } from './main.js';

const MB = 1024 * 1024;

/** A round as one line. */
export function figureLine(figures: Figures, round: Round): string {
  return [
    `${figures.entries} ${figures.values}`.padEnd(15),
    figures.contender.padEnd(13),
    `get ${(round.getPerSecond / 1e6).toFixed(2)} M/s (${percent(round.getHits)} hits)`.padEnd(28),
    `trace ${(round.tracePerSecond / 1e6).toFixed(2)} M/s`.padEnd(16),
    `hits ${percent(round.hitRatio)}`.padEnd(12),
    `${round.entries} entries, ${megabytes(round.payloadBytes)} in ${megabytes(round.residentBytes)} MB`.padEnd(
      36,
    ),
    `gc ${round.gcWorstMs.toFixed(0)} (${round.gcTracedWorstMs.toFixed(0)}) ms, stall ${round.worstStallMs.toFixed(0)} ms`,
  ].join(' ');
}

/** A table for each size and kind of values. Medians over the rounds; ratios are taken within each round. */
export function resultsTable(all: readonly Figures[]): string {
  const sections = groups(all).map((group) => {
    const [ours, theirs] = group as [Figures, Figures];
    const row = (name: string, pick: (round: Round) => number, show: (one: number) => string): string[] => [
      name,
      ...group.map(({ rounds }) => show(median(rounds.map(pick)))),
      ratioSpread(ours.rounds.map(pick), theirs.rounds.map(pick)).median.toFixed(2),
    ];
    const values = ours.values === 'string' ? 'strings' : 'bytes';
    return markdownTable(
      [`${millions(ours.entries)} ${values}`, ...group.map(({ contender }) => contender), 'ours / theirs'],
      [
        row('get, per second', (round) => round.getPerSecond, millions),
        row('get or fill, per second', (round) => round.tracePerSecond, millions),
        row('hit ratio', (round) => round.hitRatio, percent),
        row('entries', (round) => round.entries, millions),
        row(
          'resident memory',
          (round) => round.residentBytes,
          (one) => `${megabytes(one)} MB`,
        ),
        row('longest GC pause', (round) => round.gcWorstMs, milliseconds),
        row('longest stall', (round) => round.worstStallMs, milliseconds),
      ],
    );
  });
  return sections.join('\n\n');
}

function millions(count: number): string {
  return `${(count / 1e6).toFixed(2)} M`;
}

function milliseconds(ms: number): string {
  return `${ms.toFixed(1)} ms`;
}

/** Results of the same size and kind of values, nuthatch/lru first. */
function groups(all: readonly Figures[]): Figures[][] {
  const found = new Map<string, Figures[]>();
  for (const figures of all) {
    const name = `${figures.entries} ${figures.values}`;
    found.set(name, [...(found.get(name) ?? []), figures]);
  }
  return [...found.values()];
}

function percent(share: number): string {
  return `${(share * 100).toFixed(1)} %`;
}

function megabytes(bytes: number): string {
  return (bytes / MB).toFixed(0);
}
