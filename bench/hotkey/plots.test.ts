import assert from 'node:assert/strict';
import { test } from 'vitest';
import { svgPlot, textPlot } from './plots.js';

const times = Array.from({ length: 16 }, (_, i) => (i - 8) / 2);
const plot = {
  title: 'A < B',
  lines: [
    { name: 'primary', rates: times.map((time) => (time < 0 ? 500 : 1_000)) },
    { name: 'replica', rates: times.map((time) => (time < 0 ? 0 : 2)) },
  ],
  times,
};

test('the text has a line for each node, and marks the heat', () => {
  assert.deepEqual(textPlot(plot, 1_000).split('\n'), [
    'A < B',
    '  primary  ▄▄▄▄████  1,000',
    '  replica      ▁▁▁▁  2',
    '               ^ the heat begins',
  ]);
});

test('the SVG has a panel for each client, and all its points are inside', () => {
  const svg = svgPlot([plot, plot, plot], 1_000, [['primary', 0]]);
  const [, width, height] = /viewBox="0 0 (\d+) (\d+)"/.exec(svg) ?? [];
  assert.equal(svg.match(/A &lt; B/g)?.length, 3);
  const paths = [...svg.matchAll(/d="M([\d. L]+)"/g)].map(([, points = '']) => points.split('L'));
  assert.equal(paths.length, 6);
  for (const point of paths.flat()) {
    const [x = -1, y = -1] = point.split(' ').map(Number);
    assert.ok(x >= 0 && x <= Number(width) && y >= 0 && y <= Number(height), point);
  }
});
