import assert from 'node:assert/strict';
import { test } from 'vitest';
import { SendWindow } from './send-window.js';
import { newSharedMemory, Received, SharedState } from './shared-state.js';

test('messages are sent only while there is room, until some are received; the counters wrap around', () => {
  const shared = new SharedState(newSharedMemory());
  const counter = Received.REPLICATION_BY_WORKER;
  const window = new SendWindow(100, shared, counter);
  assert.ok(window.trySend(60));
  assert.ok(window.trySend(60));
  assert.equal(window.trySend(1), false, '120 bytes are on their way, and only 100 may be');
  shared.addReceived(counter, 60);
  assert.ok(window.trySend(2 ** 31 - 1));
  assert.equal(window.trySend(1), false);
  shared.addReceived(counter, 60 + 2 ** 31 - 1);
  assert.ok(shared.received(counter) < 0);
  assert.ok(window.trySend(1));
});
