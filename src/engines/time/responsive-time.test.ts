import assert from 'node:assert/strict';
import { test } from 'vitest';
import { ManualTime } from '../connection/fake-server.testkit.js';
import { withConnection } from '../connection/staged-connection.testkit.js';
import { silentListener } from '../drivers/engine.js';
import { createExistingClientEngine } from '../routing/existing-clients/create-engine.js';
import { StartupWait } from '../routing/startup-wait.js';
import { jsonSerializer } from '../values/serializer.js';
import { responsiveTimer } from './responsive-time.js';

/** Simulates an event loop that is blocked for a minute and then runs the timers that are due. */
function block(time: ManualTime): void {
  time.holdUp(60_000);
  time.advance(0);
}

test('a responsive timer counts a long block of the event loop as only 50 ms', () => {
  const time = new ManualTime();
  let runs = 0;
  responsiveTimer(time, () => runs++, 1_000, true);
  responsiveTimer(time, () => runs++, 1_000, true).cancel();
  block(time);
  time.advance(949);
  assert.deepEqual([runs, time.alive], [0, 1]);
  time.advance(1);
  assert.deepEqual([runs, time.alive], [1, 0]);
});

test('a connection does not give up on a healthy server because the thread was blocked', async () => {
  await withConnection({}, async ({ connection, server, time, events }) => {
    const ready = connection.ready();
    block(time);
    assert.deepEqual(events, []);
    await (await server.peer()).greet();
    await ready;
  });
});

test('the first calls still wait for the connection after the thread was blocked', async () => {
  const time = new ManualTime();
  const startup = new StartupWait(time);
  const early = startup.run(200, async () => {});
  block(time);
  const late = startup.run(200, async () => {});
  assert.equal(startup.isWaiting, true);
  time.advance(200);
  await Promise.all([early, late]);
});

test('ready() still waits for an existing client after the thread was blocked', async () => {
  const time = new ManualTime();
  const client = { status: 'connecting', callBuffer: async () => 1, on: () => {}, off: () => {} };
  const options = { serializer: jsonSerializer, leaseMs: 3_000 };
  const engine = createExistingClientEngine(client, options, silentListener, time);
  const ready = engine.ready();
  block(time);
  client.status = 'ready';
  time.advance(20);
  await ready;
  engine.close();
});
