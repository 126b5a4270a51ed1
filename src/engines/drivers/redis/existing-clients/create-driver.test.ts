import assert from 'node:assert/strict';
import { test } from 'vitest';
import { ManualTime } from '../../../connection/fake-server.testkit.js';
import { jsonSerializer } from '../../../values/serializer.js';
import { returnAnswer, silentListener } from '../../engine.js';
import { TAGS_HEAD, writeTagHeader } from '../tags/tag-format.js';
import { createExistingClientDriver } from './create-driver.js';
import { ClientCaller } from './existing-client-caller.js';
import { FakeClient } from './fake-client.testkit.js';

test('values and tags are read only with scripts, because the client may send any other read to a replica', async () => {
  const header = writeTagHeader([{ tag: 't', generation: 'g.1', expiries: 0 }]);
  const sent: string[] = [];
  const client = new FakeClient(({ args, key }) => {
    sent.push(`${args[0]} ${key}`);
    if (key === 't') return Buffer.from(`${TAGS_HEAD}g.1 0 0\n`);
    if (!args.includes(header)) throw new Error(`TAGGED ${header}`);
    return [Buffer.from('hit'), Buffer.from('"v"'), 1_000, 0];
  });
  const time = new ManualTime();
  const options = { serializer: jsonSerializer, leaseMs: 5_000 };
  const driver = createExistingClientDriver(new ClientCaller(client, time), options, silentListener, time);
  for (let i = 0; i < 2; i++) assert.equal((await driver.read('k', 'lease', 5_000, returnAnswer)).value, 'v');
  // The first script finds out whether the server reveals its history.
  assert.deepEqual(sent, ['EVAL k', 'EVAL k', 'EVAL t', 'EVALSHA k', 'EVALSHA t', 'EVALSHA k']);
});
