/** Sets up a connection to a fake server, with a clock that the test controls. */
import assert from 'node:assert/strict';
import { ClientError } from '../errors/errors.js';
import { Connection } from './connection.js';
import type { ConnectionEvent } from './connection-event.js';
import type { ConnectionOptions } from './connection-options.js';
import { type FakePeer, FakeServer, ManualTime } from './fake-server.testkit.js';

export interface Stage {
  readonly server: FakeServer;
  readonly connection: Connection;
  readonly time: ManualTime;
  readonly events: ConnectionEvent[];
  /** Pushes, and the results of calls with `take`, in the order in which they were handled. */
  readonly happened: unknown[];
}

/** Calls `body` with a new connection to a fake server. Afterwards, closes the connection and stops the server. */
export async function withConnection(
  options: ConnectionOptions,
  body: (stage: Stage) => Promise<void>,
): Promise<void> {
  const server = await FakeServer.start();
  const time = new ManualTime();
  const events: ConnectionEvent[] = [];
  const happened: unknown[] = [];
  const connection = new Connection({
    port: server.port,
    time,
    random: { uint32: () => 2 ** 32 - 1, below: () => 0 },
    onEvent: (event) => events.push(event),
    onPush: (items) => happened.push(items),
    ...options,
  });
  try {
    await body({ server, connection, time, events, happened });
  } finally {
    connection.close();
    await server.stop();
  }
}

/** Like `withConnection`, but completes the handshake before it calls `body`. */
export async function withReady(
  options: ConnectionOptions,
  body: (stage: Stage & { peer: FakePeer }) => Promise<void>,
): Promise<void> {
  await withConnection(options, async (stage) => {
    const ready = stage.connection.ready();
    const peer = await stage.server.peer();
    await peer.greet();
    await ready;
    await body({ ...stage, peer });
  });
}

/** Returns a validator for `assert.rejects` that expects a ClientError with this code. */
export const code = (expected: string) => (error: unknown) => {
  assert.ok(error instanceof ClientError, String(error));
  assert.equal(error.code, expected, error.message);
  return true;
};
