import assert from 'node:assert/strict';
import { Duplex } from 'node:stream';
import { test } from 'vitest';
import { Random } from '../../base/index.js';
import { recordingLog } from '../data-directory/states.testkit.js';
import { MAX_CHUNK_BYTES } from './byte-stream.js';
import { MessageStreams } from './message-streams.js';
import { statusesOf } from './message-streams.testkit.js';
import { REPLICATION } from './stream-kinds.js';

/** One end of a stream in memory. The other end gets what is written when the test allows it. */
class Pipe extends Duplex {
  other: Pipe | undefined;
  isHeld = false;
  #done: (() => void) | undefined;

  static pair(): [Pipe, Pipe] {
    const [a, b] = [new Pipe(), new Pipe()];
    a.other = b;
    b.other = a;
    for (const one of [a, b]) one.on('error', () => {});
    return [a, b];
  }

  override _read(): void {}

  override _write(chunk: Buffer, _: BufferEncoding, done: () => void): void {
    this.other?.push(Buffer.from(chunk));
    if (this.isHeld) this.#done = done;
    else done();
  }

  override _destroy(error: Error | null, done: (error: Error | null) => void): void {
    const { other } = this;
    this.other = undefined;
    other?.destroy();
    done(error);
  }

  letThrough(): void {
    this.isHeld = false;
    this.#done?.();
  }
}

class Node {
  readonly name: string;
  readonly heard: string[] = [];
  /** Senders of partly received messages, at each tick. */
  readonly arriving: string[] = [];
  readonly settled: [message: string, isSent: boolean][] = [];
  readonly log = recordingLog();
  /** Streams that were opened here. */
  readonly opened: Pipe[] = [];
  readonly streams: MessageStreams;
  cluster: string | undefined = 'c1';
  hasRoom = true;
  /** The node that is reached; undefined: none. */
  peer: Node | undefined;
  attempts = 0;
  #nowMs = 0;

  constructor(name: string, life = '1-a') {
    this.name = name;
    this.streams = new MessageStreams({
      kind: REPLICATION,
      life,
      cluster: () => this.cluster,
      open: async () => {
        this.attempts++;
        if (this.peer === undefined) throw new Error('nobody is there');
        const [near, far] = Pipe.pair();
        this.opened.push(near);
        this.peer.streams.accept(this.name, far);
        return near;
      },
      random: new Random(1),
      log: this.log,
      take: ({ node, incarnation }, message) => {
        if (this.hasRoom) this.heard.push(`${node}/${incarnation} ${Buffer.from(message).toString()}`);
        return this.hasRoom;
      },
      settled: (message, isSent) => void this.settled.push([Buffer.from(message).toString(), isSent]),
      progress: ({ node, incarnation }) => void this.arriving.push(`${node}/${incarnation}`),
    });
  }

  say(text: string): void {
    this.streams.send('b', Buffer.from(text));
  }

  advance(ms: number): void {
    for (const endMs = this.#nowMs + ms; this.#nowMs < endMs; ) this.streams.tick((this.#nowMs += 50));
  }
}

function pair(): { a: Node; b: Node } {
  const [a, b] = [new Node('a', '3-c'), new Node('b')];
  a.peer = b;
  return { a, b };
}

/** Lets everything arrive. */
async function settled(): Promise<void> {
  for (let i = 0; i < 20; i++) await new Promise((resolve) => setImmediate(resolve));
}

test('messages arrive in order over one stream, with the incarnation of their sender', async () => {
  const { a, b } = pair();
  for (const text of ['1', '2', '3']) a.say(text);
  await settled();
  a.say('4');
  await settled();
  assert.deepEqual(b.heard, ['a/3-c 1', 'a/3-c 2', 'a/3-c 3', 'a/3-c 4']);
  assert.equal(a.opened.length, 1);
  assert.deepEqual(statusesOf(a.streams), [{ node: 'b', direction: 'to', isOpen: true, queuedBytes: 0 }]);
  assert.deepEqual(statusesOf(b.streams), [{ node: 'a', direction: 'from', isOpen: true, queuedBytes: 0 }]);
});

test('a lost stream is opened again after a pause; messages sent in between are lost', async () => {
  const { a, b } = pair();
  a.say('1');
  await settled();
  a.opened[0]?.destroy();
  await settled();
  a.say('2');
  await settled();
  assert.equal(a.attempts, 1);
  a.advance(200);
  a.say('3');
  await settled();
  assert.deepEqual(b.heard, ['a/3-c 1', 'a/3-c 3']);
});

test('a node that returns and opens a stream is answered without a pause', async () => {
  const { a, b } = pair();
  a.peer = undefined;
  a.say('lost');
  await settled();
  [a.peer, b.peer] = [b, a];
  b.streams.send('a', Buffer.from('question'));
  await settled();
  a.say('answer');
  await settled();
  assert.deepEqual(b.heard, ['a/3-c answer']);
});

test('an absent node is not dialed again and again', async () => {
  const { a } = pair();
  a.peer = undefined;
  for (let i = 0; i < 200; i++) {
    a.say('x');
    await settled();
    a.advance(50);
  }
  assert.ok(a.attempts > 5 && a.attempts < 30, `${a.attempts} attempts in 10 s`);
  assert.deepEqual(statusesOf(a.streams), [{ node: 'b', direction: 'to', isOpen: false, queuedBytes: 0 }]);
});

test('if a node does not read, its queue is limited: new messages are dropped, but not the one being sent', async () => {
  const { a, b } = pair();
  a.say('1');
  await settled();
  const [stream] = a.opened;
  assert.ok(stream !== undefined);
  stream.isHeld = true;
  const padding = 'x'.repeat(1024 * 1024);
  let most = 0;
  for (let i = 0; i < 20; i++) {
    a.say(`${i} ${padding}`);
    most = Math.max(most, statusesOf(a.streams)[0]?.queuedBytes ?? 0);
  }
  assert.ok(most > 8 * 1024 * 1024 && most < 10 * 1024 * 1024, `${most} bytes were waiting`);
  stream.letThrough();
  while ((statusesOf(a.streams)[0]?.queuedBytes ?? 0) > 0) await settled();
  a.say('2');
  await settled();
  const numbers = b.heard.map((line) => line.slice('a/3-c '.length).split(' ', 1)[0]);
  assert.deepEqual(numbers, ['1', '0', '1', '2', '3', '4', '5', '6', '7', '8', '2']);
});

test('a large message is sent in pieces, over several turns of the event loop', async () => {
  const { a, b } = pair();
  a.say('1');
  await settled();
  const large = 'y'.repeat(4 * 1024 * 1024);
  a.say(large);
  a.say('2');
  const rest = statusesOf(a.streams)[0]?.queuedBytes ?? 0;
  assert.ok(rest > 3 * 1024 * 1024, 'most of the message waits for later turns');
  let turns = 0;
  for (; b.heard.length < 3; turns++) await new Promise((resolve) => setImmediate(resolve));
  assert.ok(turns >= 10, `${turns} turns`);
  assert.deepEqual(b.heard, ['a/3-c 1', `a/3-c ${large}`, 'a/3-c 2']);
});

test('a new stream from a node replaces its older one', async () => {
  const { a, b } = pair();
  a.say('old');
  await settled();
  const reborn = new Node('a', '4-d');
  reborn.peer = b;
  reborn.say('new');
  await settled();
  a.say('late');
  await settled();
  assert.deepEqual(b.heard, ['a/3-c old', 'a/4-d new']);
  assert.ok(a.opened[0]?.destroyed);
});

test('a stream of another cluster, of garbage, or over the limits is closed, which is logged once', async () => {
  const { a, b } = pair();
  const warnings = () => b.log.lines.filter((line) => line.startsWith('warn'));
  a.cluster = 'c2';
  a.say('1');
  await settled();
  assert.deepEqual(b.heard, []);
  assert.match(warnings()[0] ?? '', /replication stream from a was closed.*a different cluster/);
  a.advance(200);
  a.say('2');
  await settled();
  assert.equal(warnings().length, 1);

  const [near, far] = Pipe.pair();
  b.streams.accept('x', far);
  near.write('GET / HTTP/1.1\r\n');
  await settled();
  assert.ok(near.destroyed);

  const full = new Node('f');
  full.peer = b;
  b.hasRoom = false;
  full.say('1');
  await settled();
  assert.ok(full.opened[0]?.destroyed);
  assert.match(warnings().at(-1) ?? '', /the other node sends faster than this node can process/);
});

test('a node without a cluster sends nothing; idle streams are closed, and all of them when the node stops', async () => {
  const { a, b } = pair();
  a.cluster = undefined;
  a.say('1');
  await settled();
  assert.equal(a.attempts, 0);
  a.cluster = 'c1';
  a.say('2');
  await settled();
  a.advance(31_000);
  await settled();
  assert.deepEqual([statusesOf(a.streams), statusesOf(b.streams)], [[], []]);
  a.say('3');
  await settled();
  a.streams.close();
  await settled();
  assert.deepEqual([statusesOf(a.streams), statusesOf(b.streams)], [[], []]);
  assert.deepEqual(b.heard, ['a/3-c 2', 'a/3-c 3']);
});

test('progress of a large message is reported at each tick in which more of it arrived', async () => {
  const { a, b } = pair();
  a.say('1');
  await settled();
  b.advance(50);
  assert.deepEqual(b.arriving, [], 'no progress is reported for complete messages');
  const [stream] = a.opened;
  assert.ok(stream !== undefined);
  stream.isHeld = true;
  a.say('y'.repeat(3 * MAX_CHUNK_BYTES));
  await settled();
  b.advance(200);
  assert.deepEqual(b.arriving, ['a/3-c']);
  stream.letThrough();
  await settled();
  b.advance(200);
  assert.deepEqual(b.arriving, ['a/3-c']);
  assert.equal(b.heard.length, 2);
});

test('each message is reported once, as sent or as dropped', async () => {
  const { a } = pair();
  a.say('1');
  await settled();
  assert.deepEqual(a.settled, [['1', true]]);
  const [stream] = a.opened;
  assert.ok(stream !== undefined);
  stream.isHeld = true;
  for (const text of ['2', '3']) a.say(text.repeat(1.5 * MAX_CHUNK_BYTES));
  a.say('4');
  stream.destroy();
  await settled();
  a.say('5');
  a.cluster = undefined;
  a.say('6');
  const short = a.settled.map(([text, isSent]) => [text[0], isSent]);
  assert.deepEqual(short.slice(1).sort(), [
    ['2', false],
    ['3', false],
    ['4', false],
    ['5', false],
    ['6', false],
  ]);
});

test('a piece that one stream still holds is not overwritten by that of another', async () => {
  const [slow, quick] = [pair(), pair()];
  slow.a.say('first');
  await settled();
  slow.a.opened[0].isHeld = true;
  for (const text of ['held', 's'.repeat(10_000)]) slow.a.say(text);
  quick.a.say('q'.repeat(10_000));
  await settled();
  slow.a.opened[0].letThrough();
  await settled();
  assert.equal(slow.b.heard[2], `a/3-c ${'s'.repeat(10_000)}`);
});
