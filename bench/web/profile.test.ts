import assert from 'node:assert/strict';
import { test } from 'vitest';
import { functionShares } from './profile.js';

test('total time includes the callees, and counts a recursive function once', () => {
  const node = (id: number, functionName: string, ...children: number[]) => ({
    id,
    children,
    callFrame: { functionName, scriptId: '1', url: 'file:///app/a.js', lineNumber: 0, columnNumber: 0 },
  });
  const nodes = [node(1, '(root)', 2), node(2, 'outer', 3), node(3, 'inner', 4), node(4, 'outer')];
  assert.deepEqual(functionShares({ nodes, samples: [2, 3, 4, 4], startTime: 0, endTime: 1 }), [
    { name: 'outer a.js:1', self: 0.75, total: 1 },
    { name: 'inner a.js:1', self: 0.25, total: 0.75 },
  ]);
});
