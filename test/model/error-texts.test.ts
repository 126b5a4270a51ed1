/** The model sees only what calls return. This test checks what a failed load sends to the server. */
import assert from 'node:assert/strict';
import { Socket } from 'node:net';
import { test } from 'vitest';
import { createCache } from '#layers/client';
import { override } from '#src/client/mutant.testkit.js';
import { startNuthatch } from '../harness/servers.js';
import { urlOf } from './engines.js';

test('the text of an error never reaches the server, with or without errorTtl', async (t) => {
  const node = await startNuthatch();
  t.onTestFinished(() => node.stop());
  let sent = '';
  const record = (original: Socket['write']): Socket['write'] =>
    function (this: Socket, ...given: [string | Uint8Array]) {
      sent += Buffer.from(given[0]);
      return original.apply(this, given);
    };
  t.onTestFinished(override(Socket, 'write', record)());
  await using cache = createCache({ url: urlOf(node.port), deadline: '10s' });
  await cache.ready();
  const fail = (): Promise<never> => Promise.reject(new Error('params: hunter2'));
  await assert.rejects(cache.getOrLoad('default', fail), /hunter2/);
  await assert.rejects(cache.getOrLoad('shared', fail, { errorTtl: '1m' }), /hunter2/);
  await cache.settled();
  assert.match(sent, /The loader has failed/);
  assert.doesNotMatch(sent, /hunter2/);
});
