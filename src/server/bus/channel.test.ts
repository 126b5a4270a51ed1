import assert from 'node:assert/strict';
import { once } from 'node:events';
import { type AddressInfo, connect, createServer, type Socket } from 'node:net';
import { test } from 'vitest';
import { BusSecurity } from './bus-security.js';
import { SECRET, until } from './buses.testkit.js';
import { Channel } from './channel.js';
import type { Side } from './cluster-secret.js';
import { type Frame, FrameType } from './frame.js';
import { Handshake } from './handshake.js';

function channelOn(socket: Socket, side: Side): { channel: Channel; frames: Frame[] } {
  const frames: Frame[] = [];
  const self = { node: side, instance: side, address: '127.0.0.1:1', cluster: 'c', to: undefined };
  const handshake = new Handshake(side, new BusSecurity({ secret: SECRET }), { ...self, purpose: 'stream' });
  const events = { opened() {}, drained() {}, closed() {}, frame: (frame: Frame) => void frames.push(frame) };
  return { channel: new Channel(socket, handshake, events), frames };
}

test('large bodies are sent as BULK frames, and the offer to read them is not passed on as a frame', async (t) => {
  const server = createServer().listen(0, '127.0.0.1');
  await once(server, 'listening');
  const socket = connect((server.address() as AddressInfo).port, '127.0.0.1');
  t.onTestFinished(() => {
    socket.destroy();
    server.close();
  });
  const sender = channelOn(socket, 'dialer');
  const receiver = channelOn((await once(server, 'connection'))[0], 'acceptor');
  await until(() => sender.channel.isOpen);
  const bodies = [Buffer.alloc(100_000, 1), Buffer.alloc(100_000, 2), Buffer.alloc(10, 3)];
  sender.channel.sendBytes(bodies[0]);
  sender.channel.offerBulk();
  sender.channel.sendBytes(bodies[1]);
  sender.channel.sendBytes(bodies[2]);
  await until(() => receiver.frames.length === 3);
  assert.deepEqual(
    receiver.frames.map(({ type }) => type),
    [FrameType.BULK, FrameType.BULK, FrameType.BYTES],
  );
  assert.ok(receiver.frames.every(({ body }, i) => body.equals(bodies[i])));
});
