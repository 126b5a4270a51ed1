import assert from 'node:assert/strict';
import { Socket } from 'node:net';
import { test, vi } from 'vitest';
import { ReplyError } from '../../resp/index.js';
import type { ClientError } from '../errors/errors.js';
import { eventually } from './fake-server.testkit.js';
import { code, withReady } from './staged-connection.testkit.js';
import { utf8Text } from './string-decoders.js';

const TEXT = { decode: utf8Text };

test('sends the calls of one tick in a single write, and matches the replies in order', async () => {
  await withReady({}, async ({ connection, peer }) => {
    const before = peer.chunks.length;
    const calls = ['a', 'b', 'c'].map((key) => connection.call(['GET', key], TEXT));
    assert.equal(connection.pendingCalls, 3);
    for (const key of ['a', 'b', 'c']) assert.deepEqual(await peer.request(), ['GET', key]);
    assert.equal(peer.chunks.length, before + 1, 'one write');
    peer.write('$2\r\nv1\r\n_\r\n$3\r\n\xe2\x82\xac\r\n');
    assert.deepEqual(await Promise.all(calls), ['v1', null, '€']);
    assert.equal(connection.pendingCalls, 0);
    assert.equal(connection.pendingBytes, 0);
  });
});

test('reads a reply that is split at any byte', async () => {
  await withReady({}, async ({ connection, peer }) => {
    const answers = '$5\r\nfirst\r\n*2\r\n$1\r\nx\r\n:7\r\n';
    for (let at = 1; at < answers.length; at++) {
      const calls = [connection.call(['GET', 'k'], TEXT), connection.call(['MGET', 'k'], TEXT)];
      await peer.request();
      await peer.request();
      peer.write(answers.slice(0, at));
      await eventually(() => connection.pendingCalls < 2 || at < 11, 'the first part was read');
      peer.write(answers.slice(at));
      assert.deepEqual(await Promise.all(calls), ['first', ['x', 7]]);
    }
  });
});

test('copies bulk strings by default, and fails only the affected call if `decode` or `take` throws', async () => {
  await withReady({}, async ({ connection, peer }) => {
    const upper = { decode: () => 'X', take: (reply: unknown) => [reply] };
    const throwing = () => {
      throw new RangeError('mine');
    };
    const calls = [
      connection.call(['A']),
      connection.call(['B'], upper),
      connection.call(['C'], { decode: throwing }),
      connection.call(['D'], { take: throwing }),
      connection.call(['E'], { decode: throwing }),
      connection.call(['F'], TEXT),
    ];
    const settled = Promise.allSettled(calls);
    for (const name of 'ABCDEF') assert.deepEqual(await peer.request(), [name]);
    peer.write(
      '$1\r\na\r\n$1\r\nb\r\n*2\r\n$1\r\nc\r\n$1\r\nd\r\n$1\r\ne\r\n-ERR e\r\n*1\r\n-ERR inside\r\n',
    );
    const [a, b, c, d, e, f] = await settled;
    assert.deepEqual(a, { status: 'fulfilled', value: Uint8Array.of(97) });
    assert.deepEqual(b, { status: 'fulfilled', value: ['X'] });
    for (const failed of [c, d])
      assert.ok(failed.status === 'rejected' && failed.reason instanceof RangeError);
    assert.ok(e.status === 'rejected' && e.reason.code === 'REPLY');
    assert.deepEqual(f, { status: 'fulfilled', value: [new ReplyError('ERR inside')] });
  });
});

test('`failed` converts an error to a result, and is always called asynchronously', async () => {
  await withReady({ maxPendingCalls: 3 }, async ({ connection, peer, time }) => {
    const codes: string[] = [];
    const failed = (error: unknown): unknown => {
      codes.push((error as ClientError).code);
      // The handler may make new calls, whatever the error was.
      connection.call(['AGAIN']).catch(() => {});
      return 'failed';
    };
    const throwing = (): never => {
      throw new RangeError('mine');
    };
    const call = (name: string, deadlineMs = 60_000) => connection.call([name], { deadlineMs, failed });
    const [late, refused, lost] = [call('LATE', 100), call('REFUSED'), call('LOST')];
    const full = call('FULL');
    assert.deepEqual(codes, [], 'not from within the call');
    assert.equal(await full, 'failed');
    for (const name of ['LATE', 'REFUSED', 'LOST']) assert.deepEqual(await peer.request(), [name]);
    time.advance(120);
    assert.deepEqual(codes, ['OVERLOADED'], 'not from within the clock');
    assert.equal(await late, 'failed');
    peer.write('+late\r\n-ERR no\r\n');
    assert.equal(await refused, 'failed');
    peer.close();
    assert.equal(await lost, 'failed');
    assert.equal(await call('ABSENT'), 'failed');
    assert.deepEqual(codes, ['OVERLOADED', 'DEADLINE', 'REPLY', 'CONNECTION_LOST', 'NOT_CONNECTED']);
    await assert.rejects(connection.call(['ABSENT'], { failed: throwing }), RangeError);
  });
});

test('rejects a call with a ReplyFailure that says whether it is retryable and may have run', async () => {
  await withReady({}, async ({ connection, peer }) => {
    const replies = {
      'WRONGTYPE Operation against a key': { retryable: false, mayHaveRun: true },
      'LOADING Redis is loading': { retryable: true, mayHaveRun: false },
      'CLUSTERDOWN no lease': { retryable: true, mayHaveRun: false },
      'MOVED 3999 127.0.0.1:6381': { retryable: false, mayHaveRun: false },
      'UNCERTAIN the write': { retryable: false, mayHaveRun: true },
    };
    for (const [reply, expected] of Object.entries(replies)) {
      const call = connection.call(['INCR', 'k']);
      await peer.request();
      peer.write(`-${reply}\r\n`);
      await assert.rejects(call, {
        name: 'ReplyFailure',
        code: 'REPLY',
        reply,
        replyCode: reply.split(' ')[0],
        ...expected,
        message: `The server answered INCR with an error: ${reply}`,
      });
    }
  });
});

test("handles push messages in order with the replies, and not with a call's decoder", async () => {
  await withReady({}, async ({ connection, peer, happened }) => {
    const options = { decode: () => 'value', take: (reply: unknown) => happened.push(reply) };
    const calls = [connection.call(['GET', 'a'], options), connection.call(['GET', 'b'], options)];
    await peer.request();
    await peer.request();
    const push = '>2\r\n$10\r\ninvalidate\r\n*1\r\n$2\r\n\xc3\xa4\r\n';
    peer.write(
      `$1\r\n1\r\n${push}|1\r\n+a\r\n+b\r\n>2\r\n+message\r\n+x\r\n$1\r\n2\r\n>2\r\n+invalidate\r\n_\r\n`,
    );
    await Promise.all(calls);
    await eventually(() => happened.length === 5, 'the last push came');
    assert.deepEqual(happened, [
      'value',
      ['invalidate', ['ä']],
      ['message', 'x'],
      'value',
      ['invalidate', null],
    ]);
  });
});

test('rejects only the call that timed out, and discards its late reply', async () => {
  await withReady({ maxSilenceMs: 5_000 }, async ({ connection, peer, time }) => {
    let decoded = 0;
    const slow = connection.call(['GET', 'slow'], { decode: () => decoded++ });
    const patient = connection.call(['GET', 'patient'], { ...TEXT, deadlineMs: 1_000 });
    const inherited = connection.call(['GET', 'also slow'], TEXT);
    for (let i = 0; i < 3; i++) await peer.request();
    time.advance(190);
    const late = Promise.allSettled([slow, inherited]);
    time.advance(30);
    for (const each of await late) {
      assert.ok(each.status === 'rejected');
      assert.equal(each.reason.code, 'DEADLINE');
      assert.deepEqual([each.reason.retryable, each.reason.mayHaveRun], [true, true]);
      assert.match(
        each.reason.message,
        /^GET was not answered by 127\.0\.0\.1:\d+ within the 200 ms that remained of its deadline\.$/,
      );
    }
    assert.equal(connection.pendingCalls, 3, 'they keep their places');
    const next = connection.call(['GET', 'next'], TEXT);
    await peer.request();
    peer.write('$4\r\nlate\r\n$7\r\npatient\r\n$4\r\nlate\r\n$4\r\nnext\r\n');
    assert.deepEqual(await Promise.all([patient, next]), ['patient', 'next']);
    assert.equal(decoded, 0, 'no call waits for it');
  });
});

test('passes replies that arrive after the deadline to `late` in order, except for error replies', async () => {
  await withReady({ maxSilenceMs: 5_000 }, async ({ connection, peer, time }) => {
    const heard: unknown[] = [];
    const late = {
      decode: TEXT.decode,
      take: (reply: unknown) => {
        heard.push(reply);
        throw new Error('is ignored');
      },
    };
    const call = (key: string, deadlineMs: number) =>
      connection.call(['GET', key], { ...TEXT, deadlineMs, late });
    const calls = [call('a', 1_000), call('b', 100), call('c', 100), call('d', 100)];
    for (const _ of calls) await peer.request();
    const settled = Promise.allSettled(calls);
    time.advance(120);
    peer.write('$1\r\na\r\n$1\r\nb\r\n');
    await eventually(() => connection.pendingCalls === 2, 'two were answered');
    peer.write('-ERR c\r\n$1\r\nd\r\n');
    assert.deepEqual(
      (await settled).map(({ status }) => status),
      ['fulfilled', 'rejected', 'rejected', 'rejected'],
    );
    await eventually(() => connection.pendingCalls === 0, 'all was answered');
    assert.deepEqual(heard, ['b', 'd']);
    const lost = assert.rejects(call('e', 100), code('DEADLINE'));
    await peer.request();
    time.advance(120);
    await lost;
    peer.close();
    await eventually(() => connection.state !== 'ready', 'it broke');
    assert.deepEqual(heard, ['b', 'd']);
  });
});

test("starts a call's deadline at the end of the tick in which it was made", async () => {
  await withReady({}, async ({ connection, peer, time }) => {
    const call = connection.call(['GET', 'k'], TEXT);
    time.holdUp(10_000);
    await peer.request();
    time.advance(190);
    peer.write('$1\r\nv\r\n');
    assert.equal(await call, 'v');
  });
});

test('reconnects if the server is silent for too long, and rejects all calls in flight', async () => {
  await withReady({ maxSilenceMs: 1_000 }, async ({ connection, peer, server, time, events }) => {
    const outcomes: Promise<unknown>[] = [];
    for (let at = 0; at < 1_000; at += 100) {
      outcomes.push(connection.call(['GET', 'k']).catch((error: ClientError) => error.code));
      await peer.request();
      time.advance(100);
    }
    assert.equal(connection.state, 'ready');
    assert.equal(connection.silentMs, 1_000);
    time.advance(30);
    assert.equal(connection.state, 'waiting');
    assert.deepEqual((await Promise.all(outcomes)).sort(), [
      'CONNECTION_LOST',
      ...new Array(9).fill('DEADLINE'),
    ]);
    const broken = events.at(-1);
    assert.ok(broken?.kind === 'broken' && broken.wasReady && broken.error.code === 'UNRESPONSIVE');
    await peer.closed();
    time.advance(broken.retryInMs);
    const again = await server.peer();
    const ready = connection.ready();
    await again.greet();
    await ready;
  });
});

test('does not time out a call whose reply arrived while the process was busy', async () => {
  await withReady({}, async ({ connection, peer, time }) => {
    const call = connection.call(['PING'], { deadlineMs: 200 });
    await peer.request();
    peer.write('+PONG\r\n');
    // Timers run before sockets are read.
    time.holdUp(5_000);
    time.advance(0);
    assert.equal(await call, 'PONG');
    const silent = connection.call(['PING'], { deadlineMs: 200 });
    await peer.request();
    for (const ms of [200, 10, 10, 10]) time.advance(ms);
    await assert.rejects(silent, { code: 'DEADLINE' });
  });
});

test('does not count the time for which the event loop is blocked against the server', async () => {
  await withReady({}, async ({ connection, peer, time }) => {
    const [answered, silent] = [1, 2].map(() => connection.call(['PING'], { deadlineMs: 200 }));
    await peer.request();
    for (let i = 0; i < 3; i++) {
      time.holdUp(2_000);
      time.advance(0);
    }
    peer.write('+PONG\r\n');
    assert.equal(await answered, 'PONG');
    time.advance(80);
    await assert.rejects(silent, code('DEADLINE'));
  });
});

test('extends a deadline by the time that the transfer of earlier replies may take', async () => {
  await withReady({}, async ({ connection, peer, time }) => {
    const [large, behind, silent] = [1, 2, 3].map(() => connection.call(['GET', 'k'], { deadlineMs: 200 }));
    await peer.request();
    peer.write(`$4000000\r\n${'x'.repeat(4_000_000)}\r\n`);
    await large;
    time.advance(390);
    peer.write('+OK\r\n');
    assert.equal(await behind, 'OK');
    time.advance(60);
    await assert.rejects(silent, code('DEADLINE'));
  });
});

test('extends the deadline of a call that is queued behind many others', async () => {
  await withReady({ maxSilenceMs: 5_000 }, async ({ connection, time }) => {
    const late: number[] = [];
    const calls = Array.from({ length: 1_000 }, (_, i) =>
      connection.call(['GET', 'k'], { deadlineMs: 200 }).catch(() => late.push(i)),
    );
    await new Promise((resolve) => setImmediate(resolve));
    for (let ms = 0; ms < 300; ms += 10) time.advance(10);
    await new Promise((resolve) => setImmediate(resolve));
    assert.ok(late.length > 200 && late.length < 600, `${late.length} of 1000 after 300 ms`);
    assert.deepEqual(late, [...late.keys()], 'the first ones');
    for (let ms = 0; ms < 200; ms += 10) time.advance(10);
    await Promise.all(calls);
    assert.equal(late.length, 1_000);
  });
});

test('does not count idle time as silence of the server', async () => {
  await withReady({}, async ({ connection, peer, time }) => {
    time.advance(60_000);
    const call = connection.call(['PING']);
    assert.equal(connection.silentMs, 0, 'it is not even written');
    await peer.request();
    assert.equal(connection.silentMs, 0);
    peer.write('+PONG\r\n');
    await call;
  });
});

test('counts the bytes of a reply as a sign of life, but not push messages', async () => {
  await withReady({ maxSilenceMs: 1_000 }, async ({ connection, peer, time, happened }) => {
    const large = assert.rejects(connection.call(['GET', 'large']), code('DEADLINE'));
    await peer.request();
    peer.write('$10\r\n');
    for (let i = 0; i < 9; i++) {
      time.advance(900);
      assert.equal(connection.silentMs, 900);
      peer.write('x');
      await eventually(() => connection.silentMs === 0, 'a byte was read');
    }
    await large;
    assert.equal(connection.state, 'ready', 'after eight seconds');
    time.advance(900);
    peer.write('x\r\n');
    await eventually(() => connection.pendingCalls === 0, 'all was read');
    const next = assert.rejects(connection.call(['GET', 'k']), code('DEADLINE'));
    await peer.request();
    time.advance(900);
    await next;
    peer.write('>1\r\n+hello\r\n>2\r\n+half of one\r\n');
    await eventually(() => happened.length === 1, 'the push was read');
    time.advance(120);
    assert.equal(connection.state, 'waiting');
  });
});

test('extends a deadline while the reply is arriving, and times out when it stalls', async () => {
  await withReady({ maxSilenceMs: 1_000 }, async ({ connection, peer, time }) => {
    const coming = connection.call(['GET', 'k'], TEXT);
    const stalled = assert.rejects(connection.call(['GET', 'l'], TEXT), code('DEADLINE'));
    await peer.request();
    await peer.request();
    const received = async (part: string): Promise<void> => {
      peer.write(part);
      await eventually(() => connection.silentMs === 0, 'it has come');
    };
    for (const part of ['$8\r\nab', 'cd', 'ef']) {
      time.advance(90);
      await received(part);
    }
    time.advance(90);
    await received('gh\r\n$2\r\nx');
    assert.equal(await coming, 'abcdefgh');
    time.advance(300);
    await stalled;
  });
});

test('tolerates silence for as long as the deadline of the oldest call', async () => {
  await withReady({ maxSilenceMs: 1_000 }, async ({ connection, peer, time }) => {
    const patient = connection.call(['DEL', 'k'], { deadlineMs: 5_000 });
    const behind = assert.rejects(connection.call(['GET', 'k']), code('DEADLINE'));
    await peer.request();
    await peer.request();
    time.advance(4_900);
    await behind;
    peer.write(':1\r\n_\r\n');
    assert.equal(await patient, 1);
  });
});

test('limits the number and the total size of the calls in flight', async () => {
  const bounds = { maxPendingCalls: 3, maxPendingBytes: 1_024 };
  await withReady(bounds, async ({ connection, peer }) => {
    // The command has 900 bytes of data, and 21 bytes for its name and the RESP framing.
    const large = connection.call(['SET', 'x'.repeat(900)]);
    assert.equal(connection.pendingBytes, 921);
    await assert.rejects(connection.call(['SET', 'y'.repeat(90)]), code('OVERLOADED'));
    await assert.rejects(connection.call(['SET', new Uint8Array(90)]), code('OVERLOADED'));
    const small = [connection.call(['PING']), connection.call(['PING'])];
    await assert.rejects(connection.call(['PING']), {
      code: 'OVERLOADED',
      retryable: true,
      mayHaveRun: false,
      message:
        /^The connection to .* is full. It allows 3 commands and 1024 bytes in flight. Send less .* maxPendingCalls/,
    });
    for (let i = 0; i < 3; i++) await peer.request();
    peer.write('+OK\r\n+PONG\r\n+PONG\r\n');
    assert.deepEqual(await Promise.all([large, ...small]), ['OK', 'PONG', 'PONG']);
    const after = connection.call(['SET', 'y'.repeat(900)]);
    await peer.request();
    assert.equal(peer.unread, 0, 'of what did not fit, nothing was sent');
    peer.write('+OK\r\n');
    await after;
  });
});

test('rejects invalid and forbidden commands without sending them', async () => {
  await withReady({}, async ({ connection, peer }) => {
    const refused: readonly [unknown[], RegExp][] = [
      [[], /^The command is empty/],
      [['SET', 'k', undefined], /^Argument 2 of SET must be a string, .* is of type undefined/],
      [['SET', 'k', Number.NaN], /^Argument 2 of SET must .* is NaN/],
      [['SET', 'k', { a: 1 }], /of type object/],
      [['subscribe', 'x'], /^subscribe is not allowed here, because it would affect every caller/],
      [['CLIENT', 'reply', 'OFF'], /would affect every caller/],
      [['SELECT', 1], /would affect every caller/],
    ];
    for (const [args, message] of refused) {
      await assert.rejects(connection.call(args as string[]), {
        code: 'ARGUMENT',
        retryable: false,
        message,
      });
    }
    const ping = connection.call(['PING']);
    assert.deepEqual(await peer.request(), ['PING'], 'nothing of the refused command was sent');
    peer.write('+PONG\r\n');
    assert.equal(await ping, 'PONG');
  });
});

/** Makes each call in a callback of its own, but all in one event loop iteration, as the requests of a web server do. */
function inOneIteration(...calls: (() => unknown)[]): Promise<unknown> {
  return Promise.all(calls.map((call) => new Promise<void>((done) => setImmediate(() => done(void call())))));
}

for (const [what, commands, expected] of [
  ['the calls of one iteration share a write if they can wait', 'GET GET GET GET', [4]],
  ['other calls are written in their tick, behind the calls before them', 'GET GET SET GET GET', [3, 2]],
] as const) {
  test(what, async () => {
    await withReady({}, async ({ connection, peer }) => {
      const write = vi.spyOn(Socket.prototype, 'write');
      const sizes = (): number[] =>
        write.mock.calls.map(([bytes]) => bytes.length / '*2\r\n$3\r\nGET\r\n$1\r\n0\r\n'.length);
      const calls = commands.split(' ').map((name, n) => [name, String(n)]);
      const options = (name: string) => ({ ...TEXT, canWait: name === 'GET' });
      let sizesInIteration: number[] = [];
      await inOneIteration(
        ...calls.map((args) => () => connection.call(args, options(args[0])).catch(() => {})),
        () => {
          sizesInIteration = sizes();
        },
      );
      for (const args of calls) assert.deepEqual(await peer.request(), args);
      assert.deepEqual(sizes(), expected);
      assert.deepEqual(sizesInIteration, expected.slice(0, -1));
      write.mockRestore();
    });
  });
}
