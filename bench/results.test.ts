import assert from 'node:assert/strict';
import { readdirSync, readFileSync } from 'node:fs';
import { test } from 'vitest';
import { markdownTable, replaceTable, summaryText, tablePages } from './results.js';

test('a table replaces the previous one, and the rest of the page is unchanged', () => {
  const before = '# P\n\n<!-- bench:a -->\nold\n<!-- /bench:a -->\n\ntext\n';
  assert.equal(
    replaceTable(before, 'a', 'new'),
    '# P\n\n<!-- bench:a -->\n\nnew\n\n<!-- /bench:a -->\n\ntext\n',
  );
});

test('a table is refused if a marker is missing, or if the markers are in the wrong order', () => {
  for (const page of ['', '<!-- bench:a -->', '<!-- /bench:a -->', '<!-- /bench:a --><!-- bench:a -->'])
    assert.throws(() => replaceTable(page, 'a', 'new'), /must contain <!-- bench:a -->/);
});

test('each table that a benchmark saves has its markers once on its page, and there are no other markers', () => {
  const repository = new URL('../../', import.meta.url);
  const found = readdirSync(new URL('docs/benchmarks/', repository)).flatMap((file) => {
    const page = `docs/benchmarks/${file}`;
    const text = readFileSync(new URL(page, repository), 'utf8');
    return [...text.matchAll(/<!-- \/?bench:.*? -->/g)].map(([marker]) => `${page} ${marker}`);
  });
  const expected = Object.entries(tablePages).flatMap(([name, page]) => [
    `${page} <!-- bench:${name} -->`,
    `${page} <!-- /bench:${name} -->`,
  ]);
  assert.deepEqual(found.sort(), expected.sort());
});

/** Returns the rows outside of markers in which a cell is a measurement, such as `4,800`, `10.7 s` or `3 of 60`. */
function typedMeasurements(page: string): string[] {
  const lines = page.replace(/<!-- bench:(\S+) -->.*?<!-- \/bench:\1 -->/gs, '').split('\n');
  return lines.filter((line) => line.startsWith('|') && /\|[\s*]*[-+−]?\d[\d.,]*(?![\w-])/.test(line));
}

test('a row of measurements is found outside of markers, but an explanation is not', () => {
  const rows = ['| a | 4,800 |', '| a | **10.7 s** |', '|a|-5.8 %|', '| a | 3 of 60 |'];
  assert.deepEqual(typedMeasurements(rows.join('\n')), rows);
  assert.deepEqual(typedMeasurements(`<!-- bench:a -->\n${rows.join('\n')}\n<!-- /bench:a -->`), []);
  assert.deepEqual(typedMeasurements('| web07 | "Mooncake", FAST 2025 | 1a1a11a/libCacheSim |'), []);
});

test('every table of measurements in docs/benchmarks is generated', () => {
  const directory = new URL('../../docs/benchmarks/', import.meta.url);
  for (const file of readdirSync(directory))
    assert.deepEqual(typedMeasurements(readFileSync(new URL(file, directory), 'utf8')), [], file);
});

test('a table has a header, a separator and rows', () => {
  assert.equal(markdownTable(['a', 'b'], [['1', '2']]), '| a | b |\n| --- | ---: |\n| 1 | 2 |');
});

test('a summary has medians, and the medians of the per-round ratios within each scenario', () => {
  const measured = (scenario: string, contender: string, ...rates: number[]) => ({
    scenario,
    contender,
    rounds: rates.map((perSecond) => ({ perSecond })),
  });
  const figures = [
    measured('a', 'nuthatch', 1, 1, 1),
    measured('b', 'nuthatch', 10, 20, 90),
    measured('b', 'rival', 5, 40, 30),
  ];
  assert.deepEqual(JSON.parse(summaryText({ figures })).figures.slice(1), [
    { scenario: 'b', contender: 'nuthatch', rounds: 3, medians: { perSecond: 20 } },
    { scenario: 'b', contender: 'rival', rounds: 3, medians: { perSecond: 30 }, ourRatios: { perSecond: 2 } },
  ]);
});

test('a summary keeps what the benchmark has summarized, and drops samples and local directories', () => {
  const results = {
    command: 'npm run bench -- node --also /opt/valkey/bin/valkey-server',
    options: { rounds: 2, save: undefined },
    servers: [{ rounds: [{ us: 1 }, { us: 2 }], us: { median: 1.23456 }, plot: [1, 2] }],
  };
  assert.deepEqual(JSON.parse(summaryText(results)), {
    command: 'npm run bench -- node --also valkey-server',
    options: { rounds: 2 },
    servers: [{ rounds: 2, us: { median: 1.235 } }],
  });
});
