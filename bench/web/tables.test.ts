import assert from 'node:assert/strict';
import { test } from 'vitest';
import { webPlot } from './plot.js';
import { summarize } from './summary.js';
import { type Result, reachTable, risksTable } from './tables.js';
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
  const [cpu, rate, loads] = linesOf(
    reachTable([{ situation: 'distant', label: 'far', rows: rows.slice(0, 3) }]),
  );
  assert.equal(cpu, '| far: CPU time per request | 0.50 | 1.00 | 0.60 (0.50–0.90) |');
  assert.equal(rate, '| far: requests per second | 1.60 | 1.00 | 1.60 (1.00–2.00) |');
  assert.equal(loads, '| far: loads per 1,000 requests | 20.0 | 20.0 | 20.0 |');
});

test('the table of risks divides this checkout by the baseline, and has the longest pause of all rounds', () => {
  assert.equal(
    linesOf(risksTable([result]))[1],
    '|  | default@old | 1.20 | 0.50 (0.42–0.75) | 50 % | 2.0 | 25 % | 8.0 | 4.0 | 3 |',
  );
});

test('the main table shows latency at a fixed rate, and adds up the stale reads of all situations', () => {
  const two = { ...result, rows: rows.slice(1, 3) };
  assert.deepEqual(linesOf(reachTable([{ ...two, situation: 'paced', label: 'paced' }, two])), [
    '| paced: median latency | 1.00 | 0.63 (0.50–1.00) |',
    '| paced: 99th percentile | 1.00 | 0.81 (0.75–1.00) |',
    '| a lone caller: CPU time per request | 1.00 | 0.60 (0.50–0.90) |',
    '| stale reads in all of these | 6 of 9,000 | 6 of 9,000 |',
  ]);
});

test('the plot shows the median of both ratios', () => {
  assert.match(webPlot(rows), />0\.60<.*>1\.25</s);
  assert.doesNotMatch(webPlot(rows), /NaN|undefined/);
});
