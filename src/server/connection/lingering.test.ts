import assert from 'node:assert/strict';
import type { Socket } from 'node:net';
import { PassThrough } from 'node:stream';
import { text } from 'node:stream/consumers';
import { test } from 'vitest';
import { Lingering } from './lingering.js';

test('the last bytes follow the other output, unless the socket has already been ended', async () => {
  const [open, ended] = [new PassThrough(), new PassThrough()];
  open.write('reply ');
  ended.end('reply ');
  const received = Promise.all([text(open), text(ended)]);
  const lingering = new Lingering();
  for (const socket of [open, ended]) lingering.add(socket as unknown as Socket, 0, 'last');
  assert.deepEqual(await received, ['reply last', 'reply ']);
});
