/** Runs the web benchmark briefly in each of its modes. Only counts are checked, and no times. */
import assert from 'node:assert/strict';
import { existsSync, mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { fileURLToPath } from 'node:url';
import { runProgram } from '../harness/run-program.js';
import { missingRedis } from '../harness/servers.js';

const benches = fileURLToPath(new URL('../../bench/main.js', import.meta.url));
const checkout = fileURLToPath(new URL('../../../', import.meta.url));
const hasRivals = existsSync(join(checkout, 'bench/rivals/node_modules/bentocache'));
const skip = missingRedis() || (!hasRivals && 'bentocache is not installed: npm run test:install');
const directory = mkdtempSync(join(tmpdir(), 'nuthatch-web-'));
after(() => rmSync(directory, { recursive: true }));

function bench(...args: string[]): Promise<string> {
  const brief = '--server redis-server --keys 100 --connections 8 --rounds 1 --seconds 0.1 --warm-up 500';
  return runProgram(process.execPath, [benches, 'web', ...brief.split(' '), ...args]);
}

/** Returns the last three cells of each row in the table of results. */
function rowsOf(output: string) {
  const table = output.split(/\n\n+/).find((paragraph) => paragraph.includes('stale reads'));
  const [, ...lines] = (table ?? assert.fail(output)).split('\n');
  return lines.map((line) => {
    const [loadsPer1000, reads, staleReads] = line.replaceAll(',', '').split(/ +/).slice(-3).map(Number);
    return { label: line.split('  ')[0], loadsPer1000, reads, staleReads };
  });
}

test('every row serves requests from its cache, and reloads what was invalidated', { skip }, async () => {
  const output = await bench('--keys', '3', '--seconds', '0.5');
  const rows = rowsOf(output);
  assert.equal(rows.length, 12, output);
  // Without a cache, there would be 3,000 loads.
  for (const { label, loadsPer1000 } of rows)
    assert.ok(loadsPer1000 > 0 && loadsPer1000 < 1000, `${label} has ${loadsPer1000} loads.`);
  assert.equal(rows[0].staleReads, 0, 'A Map in a single process is never stale.');
  assert.doesNotMatch(output, /NaN|undefined/);
});

test('in four processes, separate Maps have stale reads, and the near cache has none', { skip }, async () => {
  const output = await bench('--processes', '4', '--rows', 'bentocache,near,tags', '--seconds', '1');
  const [map, , , near, tags] = rowsOf(output);
  assert.ok(map.staleReads > 0, output);
  for (const { label, loadsPer1000, staleReads } of [near, tags]) {
    assert.ok(loadsPer1000 > 0);
    assert.equal(staleReads, 0, label);
  }
});

test('a trace is replayed without invalidations, beside another checkout, and profiled', {
  skip,
}, async () => {
  const trace = join(directory, 'pages.csv');
  writeFileSync(trace, 'home\ncart\nhome\nhelp\n');
  const other = join(directory, 'other');
  symlinkSync(checkout, other);
  const output = await bench(
    '--trace',
    trace,
    '--reads-only',
    '--rows',
    'near',
    '--also',
    other,
    '--profile',
    directory,
  );
  const [, , near, nearOfOther] = rowsOf(output);
  assert.equal(nearOfOther.label, `${near.label} @other`);
  for (const { loadsPer1000, reads } of [near, nearOfOther]) {
    assert.ok(reads > 0);
    assert.equal(loadsPer1000, 0);
  }
  assert.match(output, /By self time:.*By total time:/s);
  assert.match(readFileSync(join(directory, 'near@other.cpuprofile'), 'utf8'), /application-process\.js/);
});
