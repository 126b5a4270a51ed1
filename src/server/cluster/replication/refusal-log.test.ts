import assert from 'node:assert/strict';
import { test } from 'vitest';
import { BusError } from '../../bus/bus-error.js';
import { recordingLog } from '../../data-directory/states.testkit.js';
import { RefusalLog } from './refusal-log.js';

test('the refusals of each sender are logged once a minute, with the reason and the remedy', () => {
  const log = recordingLog();
  const refusals = new RefusalLog(log);
  const why = new BusError('garbage', 'an entry of the unknown type 2');
  for (let nowMs = 0; nowMs < 120_000; nowMs += 1_000) {
    refusals.refused('p', why, 10_000, nowMs);
    refusals.refused('q', why, undefined, nowMs);
  }
  assert.equal(log.lines.length, 4);
  assert.match(log.lines[0], /^error: .* primary p: .*unknown type 2.* again in 10 s\. .*upgrade this node/);
  assert.match(log.lines[1], /^warn: Ignoring an invalid replication message from q/);
});
