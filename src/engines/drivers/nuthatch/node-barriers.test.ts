import assert from 'node:assert/strict';
import { type TestContext, test } from 'vitest';
import { Connection } from '../../connection/connection.js';
import { FakeServer } from '../../connection/fake-server.testkit.js';
import { NodeBarriers } from './node-barriers.js';

/** Connects to a fake node, which answers the first question for barriers with an error. */
async function refusedWith(t: TestContext, error: string) {
  const server = await FakeServer.start();
  const connection = new Connection({ port: server.port });
  t.onTestFinished(() => {
    connection.close();
    return server.stop();
  });
  const barriers = new NodeBarriers(connection, false);
  const ask = () => barriers.ageOf('key', '', 60_000);
  const ready = connection.ready();
  const peer = await server.peer();
  await peer.greet();
  await ready;
  const age = ask();
  await peer.request();
  peer.write(`-${error}\r\n`);
  assert.equal(await age, 'unsupported');
  return { peer, ask };
}

test('barriers are used again as soon as the ACL allows them', async (t) => {
  const { peer, ask } = await refusedWith(t, 'NOPERM no permissions');
  void peer.request().then(() => peer.write(':7\r\n'));
  assert.equal(await ask(), 7);
});
