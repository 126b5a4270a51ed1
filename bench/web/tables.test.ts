import assert from 'node:assert/strict';
import { test } from 'node:test';
import { webPlot } from './plot.js';
import { resultsTable, summarize } from './tables.js';
import type { Sample, Turn } from './turns.js';

function sample(applicationUs: number, serverUs: number): Sample {
  const counts = { requests: 500, loads: 10, staleReads: 1 };
  const shares = { applicationShare: 1, serverShare: 0.1, generatorShare: 0.5 };
  return {
    ...counts,
    ...shares,
    applicationUs,
    serverUs,
    perSecond: 1e6 / applicationUs,
    p50Ms: 2,
    p99Ms: 5,
  };
}

/** `slowness` multiplies every CPU time of the turn. */
function turn(slowness: number): Turn {
  return {
    ...sample(40 * slowness, 5 * slowness),
    floor: sample(30 * slowness, 0),
    reference: sample(80 * slowness, 10 * slowness),
  };
}

const summary = summarize({ name: 'near', row: 'near', rounds: [turn(1), turn(4), turn(2)] });

test('a ratio includes the server, excludes the Map, and does not depend on the speed of the machine', () => {
  assert.deepEqual(summary.cpuRatio, { min: 0.25, median: 0.25, max: 0.25 });
  assert.equal(
    resultsTable([summary], true).split('\n')[2],
    '| Nuthatch, near cache | 12,500 | 2.00 | 2.0 | 5.0 | 30.0 | 0.25 | 20.0 | 4,500 | 3 |',
  );
});

test('the plot shows both ratios, and leaves them out without node-redis', () => {
  assert.match(webPlot([summary]), />2\.00<.*>0\.25</s);
  const alone = summarize({ ...summary, rounds: [{ ...turn(1), reference: undefined }] });
  assert.doesNotMatch(webPlot([alone]) + resultsTable([alone], true), /NaN|undefined|0\.25/);
});
