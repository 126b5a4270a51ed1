import assert from 'node:assert/strict';
import { test } from 'vitest';
import { webPlot } from './plot.js';
import { summarize } from './summary.js';
import { librariesTable, type Result, reachTable, risksTable, situationsTable } from './tables.js';
import type { Sample } from './turns.js';

const entrants = [
  { name: 'map', row: 'map' },
  { name: 'node-redis', row: 'node-redis' },
  { name: 'default', row: 'default' },
  { name: 'default@old', row: 'default' },
  { name: 'default-valkey', row: 'default-valkey' },
] as const;

/** `slowness` multiplies every time of the round, and `defaultUs` is the application's time in the row `default`. */
function round(slowness: number, defaultUs: number): Sample[] {
  const times = [
    [50, 0],
    [80, 20],
    [defaultUs, 10],
    [100, 20],
    [64, 16],
  ];
  return times.map(([applicationUs, serverUs]) => ({
    ...{ requests: 500, loads: 10, nearHits: 750, staleReads: 1 },
    ...{
      helperUs: 5,
      postgresUs: 0,
      serverShare: 0.5,
      deleteMs: 2,
      slowDeleteShare: 0.25,
      longestPauseMs: slowness,
    },
    latencyMs: applicationUs * slowness,
    p99Ms: (applicationUs + 80) * slowness,
    roundTripMs: 0.8,
    applicationUs: applicationUs * slowness,
    serverUs: serverUs * slowness,
    perSecond: 1e6 / (applicationUs * slowness),
  }));
}

const rows = summarize(entrants, [round(1, 50), round(4, 40), round(2, 80)], [entrants.map(() => 2 ** 23)]);
const result: Result = { situation: 'lone', label: 'a lone caller', rows };
const linesOf = (table: string): string[] => table.split('\n').slice(2);

test('a ratio has the whole CPU time of application and server, and does not depend on the speed of the machine', () => {
  assert.deepEqual(linesOf(librariesTable([result, result])).slice(0, 3), [
    '| a plain `Map` | 0.50 | 1.60 | 20.0 | 3 of 4,500 |',
    '| node-redis | 1.00 | 1.00 | 20.0 | 3 of 4,500 |',
    '| Nuthatch, default options | 0.60 (0.50–0.90) | 1.60 (1.00–2.00) | 20.0 | 3 of 4,500 |',
  ]);
});

test('the table of situations shows this checkout, and no baseline', () => {
  assert.deepEqual(linesOf(situationsTable([result])), [
    '| a lone caller | 1.60 (1.00–2.00) | 1.25 | 0.60 (0.50–0.90) | 0.80 | 1.00 | 1.00 |',
  ]);
});

test('the table of situations divides the loads by those of node-redis, unless there are none', () => {
  const lineFor = (loads: Record<string, number>): string => {
    const changed = rows.map((one) => ({ ...one, loadsPer1000: loads[one.name] ?? 0 }));
    return linesOf(situationsTable([{ ...result, rows: changed }]))[0];
  };
  assert.match(lineFor({ 'node-redis': 40, default: 20, 'default-valkey': 30 }), /\| 0\.50 \| 0\.75 \|$/);
  assert.match(lineFor({}), /\| none \| none \|$/);
  assert.match(lineFor({ default: 20 }), /\| 20\.0 per 1,000 against none \| none \|$/);
});

test('the table of risks divides this checkout by the baseline, and has the longest pause of all rounds', () => {
  assert.equal(
    linesOf(risksTable([result]))[1],
    '|  | default@old | 1.20 | 0.50 (0.42–0.75) | 50 % | 2.0 | 25 % | 8.0 | 4.0 | 3 |',
  );
});

test('the table of goals shows latency at a fixed rate, and the stale reads of every row', () => {
  const lines = linesOf(reachTable([{ situation: 'paced', label: 'paced', rows: rows.slice(1, 3) }]));
  assert.deepEqual(lines, [
    '| paced | median latency | 1.00 | 0.63 (0.50–1.00) |',
    '|  | 99th percentile | 1.00 | 0.81 (0.75–1.00) |',
    '|  | stale reads | 3 of 4,500 | 3 of 4,500 |',
  ]);
});

test('the plot shows the median of both ratios', () => {
  assert.match(webPlot(rows), />0\.60<.*>1\.25</s);
  assert.doesNotMatch(webPlot(rows), /NaN|undefined/);
});
