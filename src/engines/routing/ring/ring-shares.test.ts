/** Checks how evenly keys are distributed. The expected numbers are exact, so any change means that keys have moved. */
import assert from 'node:assert/strict';
import { test } from 'vitest';
import { largestShare, nodesOf } from './ring-shares.testkit.js';

const promised = 1.1;

/**
 * The largest share relative to the mean, for 3, 10, 30 and 100 nodes. `.ci/run --all` covers all sizes.
 */
const equalWeights: Record<string, string[]> = {
  addresses: ['1.0037', '1.0278', '1.0422', '1.0435'],
  hosts: ['1.0204', '1.0191', '1.0297', '1.0361'],
  ports: ['1.0194', '1.0238', '1.0499', '1.0432'],
  letters: ['1.0012', '1.0279', '1.0382', '1.0400'],
  random: ['1.0076', '1.0323', '1.0432', '1.0440'],
};

for (const [set, expected] of Object.entries(equalWeights)) {
  test(`with equal weights, no node gets more than 1.10 times the average share: ${set}`, () => {
    const largest = [3, 10, 30, 100].map((count) => largestShare(nodesOf(set, count)));
    for (const share of largest) assert.ok(share <= promised);
    assert.deepEqual(
      largest.map((share) => share.toFixed(4)),
      expected,
    );
  });
}

/** The same measure per unit of weight, for 3, 10 and 30 nodes whose weights cycle through 1, 2, 1.5 and 4. */
const weights = [1, 2, 1.5, 4];
const differentWeights: Record<string, string[]> = {
  addresses: ['1.0037', '1.0161', '1.0468'],
  hosts: ['1.0135', '1.0271', '1.0251'],
  ports: ['1.0193', '1.0278', '1.0338'],
};

for (const [set, expected] of Object.entries(differentWeights)) {
  test(`with different weights, no node gets more than 1.10 times its fair share: ${set}`, () => {
    const largest = [3, 10, 30].map((count) =>
      largestShare(nodesOf(set, count).map((node, i) => ({ ...node, weight: weights[i % 4] }))),
    );
    for (const share of largest) assert.ok(share <= promised);
    assert.deepEqual(
      largest.map((share) => share.toFixed(4)),
      expected,
    );
  });
}
