import assert from 'node:assert/strict';
import { test } from 'vitest';
import { stopTimeout } from './shutdown.js';

test('the default stop timeout is a little shorter than that of the process manager', () => {
  const docker = {};
  const kubernetes = { KUBERNETES_SERVICE_HOST: '10.0.0.1' };
  const systemd = { INVOCATION_ID: 'f00d' };
  assert.equal(stopTimeout(-1, 5_000, docker), 8_000);
  assert.equal(stopTimeout(-1, 5_000, kubernetes), 25_000);
  assert.equal(stopTimeout(-1, 5_000, systemd), 25_000);
  const startedBySupervisor = { ...systemd, SYSTEMD_EXEC_PID: '1' };
  assert.equal(stopTimeout(-1, 5_000, startedBySupervisor), 8_000);
  assert.equal(stopTimeout(-1, 60_000, kubernetes), 63_000);
  assert.equal(stopTimeout(3_000, 5_000, kubernetes), 3_000);
});
