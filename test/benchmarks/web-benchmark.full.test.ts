/** Runs the web benchmark briefly in each of its modes. Only counts are checked, and no times. */
import assert from 'node:assert/strict';
import { existsSync, mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { afterAll, test } from 'vitest';
import { runProgram } from '../harness/run-program.js';
import { missingRedis } from '../harness/servers.js';
import { skipFor } from '../harness/skip.js';

const benches = fileURLToPath(new URL('../../bench/main.js', import.meta.url));
const checkout = fileURLToPath(new URL('../../../', import.meta.url));
const hasRivals = existsSync(join(checkout, 'bench/rivals/node_modules/bentocache'));
const skip = missingRedis() || (!hasRivals && 'bentocache is not installed: npm run tool -- install');
const directory = mkdtempSync(join(tmpdir(), 'nuthatch-web-'));
afterAll(() => rmSync(directory, { recursive: true }));

function bench(...args: string[]): Promise<string> {
  const brief = '--server redis-server --keys 100 --connections 8 --sets 1 --seconds 0.1 --warm-up 0';
  return runProgram(process.execPath, [benches, 'web', ...brief.split(' '), ...args]);
}

/** Returns the name and the last two cells of each row in the first table. */
function rowsOf(output: string) {
  const table = output.split(/\n\n+/).find((paragraph) => paragraph.includes('loads per 1,000'));
  const [, ...lines] = (table ?? assert.fail(output)).trimEnd().split('\n');
  return lines.map((line) => {
    const [loadsPer1000, staleReads] = line.replaceAll(',', '').split(/ +/).slice(-2).map(Number);
    return { label: line.split('  ')[0], loadsPer1000, staleReads };
  });
}

const trace = join(directory, 'pages.csv');
writeFileSync(trace, 'home\ncart\nhome\nhelp\n');

test(
  'every row serves requests from its cache, and reloads what was invalidated',
  skipFor(skip),
  async () => {
    const output = await bench('--situations', 'standard', '--keys', '3', '--seconds', '0.5');
    const rows = rowsOf(output);
    assert.equal(rows.length, 16, output);
    // Without a cache, there would be 3,000 loads.
    for (const { label, loadsPer1000 } of rows)
      assert.ok(loadsPer1000 > 0 && loadsPer1000 < 1000, `${label} has ${loadsPer1000} loads.`);
    assert.equal(rows[0].staleReads, 0, 'A Map in a single process is never stale.');
    assert.doesNotMatch(output, /NaN|undefined/);
  },
);

test(
  'in four processes, separate Maps have stale reads, and the near cache has none',
  skipFor(skip),
  async () => {
    const output = await bench('--processes', '4', '--rows', 'map,bentocache,near,tags', '--seconds', '1');
    const [map, , , near, tags] = rowsOf(output);
    assert.ok(map.staleReads > 0, output);
    for (const { label, loadsPer1000, staleReads } of [near, tags]) {
      assert.ok(loadsPer1000 > 0);
      assert.equal(staleReads, 0, label);
    }
  },
);

test(
  'a trace is replayed without invalidations, beside another checkout, and profiled',
  skipFor(skip),
  async () => {
    const other = join(directory, 'other');
    symlinkSync(checkout, other);
    const output = await bench(
      '--trace',
      trace,
      '--reads-only',
      '--rows',
      'near',
      '--baseline',
      other,
      '--profile',
      directory,
    );
    const [, near, nearOfOther] = rowsOf(output);
    assert.equal(nearOfOther.label, 'near@other');
    assert.deepEqual([near.loadsPer1000, nearOfOther.loadsPer1000], [0, 0]);
    assert.match(output, /By self time:.*By total time:/s);
    assert.match(
      readFileSync(join(directory, 'standard-near@other.cpuprofile'), 'utf8'),
      /application-process\.js/,
    );
  },
);

test('at a distance and a fixed rate, latency and the round trip are measured', skipFor(skip), async () => {
  const output = await bench('--situations', 'paced', '--rows', 'default');
  assert.match(output, /median latency.*99th percentile.*round trip, ms/);
  assert.equal(rowsOf(output)[1].staleReads, 0, output);
  assert.doesNotMatch(output, /NaN|undefined|Infinity/);
});

test('several tables are measured in one run', skipFor(skip), async () => {
  const tables = ['reach', 'risks'];
  const output = await bench('--tables', tables.join(','), '--trace', trace, '--node', process.execPath);
  for (const table of tables) assert.equal(output.split(`The table of ${table}:`).length, 2, output);
  assert.doesNotMatch(output, /NaN|undefined|Infinity/);
});
