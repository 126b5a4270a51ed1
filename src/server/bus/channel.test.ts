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

test('BULK frames are sent only to a side that has offered to read them, which a released node never does', async (t) => {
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
  /** When this frame has arrived, all earlier ones have. */
  const roundTrip = (): Promise<void> => {
    const before = sender.frames.length;
    receiver.channel.send(FrameType.BYTES, Buffer.of(0));
    return until(() => sender.frames.length > before);
  };
  const bodies = [Buffer.alloc(100_000, 1), Buffer.alloc(100_000, 2), Buffer.alloc(10, 3)];
  receiver.channel.send(FrameType.ALIVE, Buffer.alloc(0));
  await roundTrip();
  sender.channel.sendBytes(bodies[0]);
  receiver.channel.offerBulk();
  await roundTrip();
  sender.channel.sendBytes(bodies[1]);
  sender.channel.sendBytes(bodies[2]);
  await until(() => receiver.frames.length === 3);
  assert.deepEqual(
    receiver.frames.map(({ type }) => type),
    [FrameType.BYTES, FrameType.BULK, FrameType.BYTES],
  );
  assert.ok(receiver.frames.every(({ body }, i) => body.equals(bodies[i])));
});
