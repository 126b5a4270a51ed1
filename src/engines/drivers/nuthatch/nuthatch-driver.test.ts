import assert from 'node:assert/strict';
import { test } from 'vitest';
import { eventually, type FakePeer, FakeServer, ManualTime } from '../../connection/fake-server.testkit.js';
import { jsonSerializer } from '../../values/serializer.js';
import type { Answer } from '../answer.js';
import { type ReadMode, returnAnswer, returnUncounted } from '../engine.js';
import { recordingListener } from '../recording-listener.testkit.js';
import { NuthatchDriver } from './nuthatch-driver.js';

const ASKED = ['LEASE.PUSHES'];
const PUSH = '>2\r\n$10\r\ninvalidate\r\n*1\r\n$1\r\nk\r\n';

interface Stage {
  readonly driver: NuthatchDriver;
  readonly peer: FakePeer;
  readonly time: ManualTime;
  readonly told: string[];
  /** The `sinceMs` of each call of `onTrusted`. */
  readonly sinceMs: number[];
}

/** Runs `body` with a driver that is connected to a fake node which does not support read leases. */
async function withDriver(
  { tracks }: { tracks: boolean },
  body: (stage: Stage) => Promise<void>,
): Promise<void> {
  const server = await FakeServer.start();
  const time = new ManualTime();
  const told: string[] = [];
  const sinceMs: number[] = [];
  const listener = recordingListener(told, sinceMs);
  const options = {
    serializer: jsonSerializer,
    leaseMs: 5_000,
    near: { kind: tracks ? 'all' : 'off' } as const,
    node: 3,
  };
  const driver = new NuthatchDriver({ port: server.port, time }, options, listener);
  try {
    const peer = await server.peer();
    const commands = await peer.greet(tracks ? 2 : 1);
    if (tracks) assert.deepEqual(commands.at(3), ['CLIENT', 'TRACKING', 'ON', 'NOLOOP']);
    await driver.ready();
    if (tracks) await refuseLeases(peer, sinceMs);
    assert.deepEqual(told.splice(0), ['reachable 3']);
    assert.deepEqual(sinceMs.splice(0), tracks ? [time.now()] : []);
    await body({ driver, peer, time, told, sinceMs });
  } finally {
    driver.close();
    await server.stop();
  }
}

async function refuseLeases(peer: FakePeer, sinceMs: readonly number[]): Promise<void> {
  await peer.answerTags("-ERR unknown command 'LEASE.TAGS'\r\n");
  assert.deepEqual(await peer.request(), ['LEASE.PUSHES', '0']);
  peer.write("-ERR wrong number of arguments for 'lease.pushes' command\r\n");
  await eventually(() => sinceMs.length > 0, 'the driver continues without read leases');
}

/** Advances the time to the next heartbeat, and replies to it. */
async function beat({ peer, time, sinceMs }: Stage, answer: string, asked = ASKED): Promise<void> {
  time.advance(250);
  const sentMs = time.now();
  assert.deepEqual(await peer.request(), asked);
  peer.write(answer);
  await eventually(() => sinceMs.length > 0, 'the answer was read');
  assert.deepEqual(sinceMs.splice(0), [sentMs]);
}

test('a node is reported as untrusted once after 1 s of silence, before the connection counts as broken', async () => {
  await withDriver({ tracks: true }, async ({ peer, time, told }) => {
    time.advance(250);
    assert.deepEqual(await peer.request(), ASKED);
    time.advance(749);
    assert.deepEqual(told, []);
    time.advance(1);
    assert.deepEqual(told, ['untrusted 3']);
    time.advance(200);
    assert.deepEqual(told, ['untrusted 3'], 'once');
    time.advance(100);
    assert.deepEqual(told, ['untrusted 3', 'untrusted 3', 'unreachable 3'], 'the connection is dropped');
  });
});

test('a node that replies is trusted as of the time when the heartbeat was sent, and gets another one a beat later', async () => {
  await withDriver({ tracks: true }, async ({ peer, time, told, sinceMs }) => {
    for (let pushes = 1; pushes <= 12; pushes++) {
      time.advance(250);
      const sentMs = time.now();
      assert.deepEqual(await peer.request(), ASKED);
      // This reply arrives just in time.
      if (pushes % 3 === 0) time.advance(500);
      peer.write(`${PUSH}:${pushes}\r\n`);
      await eventually(() => sinceMs.length > 0, 'the answer was read');
      assert.deepEqual(told.splice(0), ['invalidated k of 3']);
      assert.deepEqual(sinceMs.splice(0), [sentMs]);
    }
  });
});

test('a lost push makes the node untrusted once, after which the client adopts the count of the node', async () => {
  await withDriver({ tracks: true }, async (stage) => {
    const { peer, told } = stage;
    await beat(stage, `${PUSH}${PUSH}:3\r\n`);
    assert.deepEqual(told.splice(0), ['invalidated k of 3', 'invalidated k of 3', 'untrusted 3']);
    await beat(stage, ':3\r\n');
    assert.deepEqual(told, [], 'the count was adopted');
    await beat(stage, `>2\r\n$10\r\ninvalidate\r\n_\r\n:4\r\n`);
    assert.deepEqual(told.splice(0), ['invalidated undefined of 3'], 'a flush counts as one push');
    await beat(stage, `>2\r\n$10\r\ninvalidate\r\n*2\r\n$1\r\nk\r\n$1\r\nl\r\n:5\r\n`);
    assert.deepEqual(
      told.splice(0),
      ['invalidated k of 3', 'invalidated l of 3'],
      'a push with two keys counts once',
    );
    await beat(stage, '>3\r\n$5\r\nlease\r\n$1\r\nk\r\n$6\r\nfilled\r\n:5\r\n');
    assert.deepEqual(told.splice(0), ['woken k'], 'other pushes are not counted');
    // The node did not count this push. It was duplicated in transit, or came from somewhere else.
    await beat(stage, `${PUSH}:5\r\n`);
    assert.deepEqual(told.splice(0), ['invalidated k of 3', 'untrusted 3']);
    peer.write(PUSH);
    await beat(stage, ':6\r\n');
    assert.deepEqual(told.splice(0), ['invalidated k of 3'], 'the push arrived before the heartbeat');
  });
});

test('an uncounted read drops the options that an older node refuses, starting with the newest', async () => {
  await withDriver({ tracks: false }, async ({ driver, peer }) => {
    const mode = { leaseMs: 900, shareMs: 20, isNested: true };
    const attempts = [
      ' LEASE 900 SHARE 20 NESTED QUIET',
      ' LEASE 900 SHARE 20 NESTED',
      ' LEASE 900 SHARE 20',
      '',
    ];
    for (const expected of [attempts, ['']]) {
      const read = driver.read('k', mode, 1_000, returnUncounted);
      for (const options of expected) {
        assert.equal((await peer.request()).join(' '), `LEASE.GET k${options}`);
        peer.write(options === '' ? '*1\r\n$4\r\nmiss\r\n' : '-ERR syntax error\r\n');
      }
      assert.equal((await read).status, 'miss');
    }
  });
});

test('the count of pushes restarts with each new connection', async () => {
  const server = await FakeServer.start();
  const time = new ManualTime();
  const told: string[] = [];
  const sinceMs: number[] = [];
  const options = { serializer: jsonSerializer, leaseMs: 5_000, near: { kind: 'all' } as const, node: 3 };
  const driver = new NuthatchDriver({ port: server.port, time }, options, recordingListener(told, sinceMs));
  try {
    for (const pushes of [2, 1, 0]) {
      const peer = await server.peer();
      await peer.greet(2);
      await eventually(() => told.includes('reachable 3'), 'it is ready');
      await refuseLeases(peer, sinceMs);
      sinceMs.length = 0;
      await beat({ driver, peer, time, told, sinceMs }, `${PUSH.repeat(pushes)}:${pushes}\r\n`);
      assert.ok(!told.includes('untrusted 3'));
      peer.close();
      await eventually(() => told.includes('unreachable 3'), 'it is broken');
      assert.equal(told.filter((one) => one === 'untrusted 3').length, 1);
      told.length = 0;
      time.advance(2_000);
    }
  } finally {
    driver.close();
    await server.stop();
  }
});

test('a node that does not know LEASE.PUSHES receives PING instead, and its silence is still detected', async () => {
  await withDriver({ tracks: true }, async (stage) => {
    const { peer, time, told } = stage;
    await beat(stage, `${PUSH}-ERR unknown command 'LEASE.PUSHES', with args beginning with: \r\n`);
    for (let i = 0; i < 8; i++) await beat(stage, `${PUSH}+PONG\r\n`, ['PING']);
    assert.deepEqual(told.splice(0), Array(9).fill('invalidated k of 3'));
    time.advance(250);
    assert.deepEqual(await peer.request(), ['PING']);
    time.advance(500);
    assert.deepEqual(told, []);
    time.advance(250);
    assert.deepEqual(told, ['untrusted 3'], 'one second after the last heartbeat that was answered');
  });
});

test('replies to earlier commands do not hide an unanswered heartbeat, since pushes behind them may be delayed too', async () => {
  await withDriver({ tracks: true }, async ({ driver, peer, time, told, sinceMs }) => {
    const read = driver.read('k', 'lease', 10_000, returnAnswer);
    assert.deepEqual(await peer.request(), ['LEASE.GET', 'k']);
    time.advance(250);
    assert.deepEqual(await peer.request(), ASKED);
    time.advance(500);
    peer.write('*1\r\n$4\r\nmiss\r\n');
    assert.equal((await read).status, 'miss');
    assert.deepEqual(told.splice(0), ['stamp']);
    time.advance(250);
    assert.deepEqual(told.splice(0), ['untrusted 3']);
    peer.write(`${PUSH}:1\r\n`);
    await eventually(() => sinceMs.length === 1, 'it was answered');
    assert.deepEqual(told.splice(0), ['invalidated k of 3']);
    time.advance(250);
    assert.deepEqual(await peer.request(), ASKED, 'the heartbeat continues');
    assert.deepEqual(told.splice(0), ['untrusted 3'], 'the answered heartbeat is a second old by now');
    time.advance(750);
    assert.deepEqual(told.splice(0), [], 'the node is still untrusted');
  });
});

test('a heartbeat reply that arrives after the lapse does not make the node trusted', async () => {
  await withDriver({ tracks: true }, async ({ driver, peer, time, told, sinceMs }) => {
    // A call with a long deadline keeps the connection from being dropped.
    const removed = driver.remove('k', 60_000);
    await peer.request();
    // The heartbeat is issued at 250 ms but written slightly later, so it has not timed out yet at the fifth beat.
    time.advance(259);
    assert.deepEqual(await peer.request(), ASKED);
    time.advance(995);
    assert.deepEqual(told, ['untrusted 3']);
    peer.write(':1\r\n:0\r\n');
    assert.equal(await removed, true);
    assert.deepEqual(sinceMs, []);
    time.advance(250);
    assert.deepEqual(await peer.request(), ASKED);
    peer.write(':0\r\n');
    await eventually(() => sinceMs.length === 1, 'the next reply makes the node trusted');
    assert.deepEqual(told, ['untrusted 3']);
  });
});

test('a heartbeat that timed out is sent again while a call with a long deadline is in flight', async () => {
  await withDriver({ tracks: true }, async ({ driver, peer, time, told }) => {
    const removed = driver.remove('k', 60_000);
    await peer.request();
    time.advance(250);
    assert.deepEqual(await peer.request(), ASKED);
    time.advance(1_100);
    assert.deepEqual(told.splice(0), ['untrusted 3']);
    // The deadline of the heartbeat has passed, but its rejection is handled in a microtask.
    await Promise.resolve();
    time.advance(250);
    assert.deepEqual(await peer.request(), ASKED);
    peer.write(':1\r\n:0\r\n:0\r\n');
    assert.equal(await removed, true);
    time.advance(250);
    assert.deepEqual(await peer.request(), ASKED);
    peer.write(':0\r\n');
    assert.deepEqual(told, []);
  });
});

test('there is no heartbeat without tracking, or after the driver has been closed', async () => {
  await withDriver({ tracks: false }, async ({ driver, peer, time, told }) => {
    time.advance(10_000);
    assert.equal(peer.unread, 0);
    assert.deepEqual(told, []);
    driver.close();
    assert.equal(time.alive, 0);
  });
  await withDriver({ tracks: true }, async ({ driver, peer, time, told }) => {
    time.advance(20);
    assert.equal(time.alive, 0, 'between beats nothing keeps the process alive');
    driver.close();
    time.advance(10_000);
    await peer.closed();
    assert.deepEqual(await peer.unansweredRequest(), ['CLIENT', 'TRACKING', 'OFF']);
    assert.equal(peer.unread, 0);
    assert.deepEqual(told, []);
  });
});

test('clear voids the load leases first, and then deletes the keys page by page without altering their bytes', async () => {
  await withDriver({ tracks: false }, async ({ driver, peer }) => {
    const cleared = driver.clear('a*', 1_000);
    assert.deepEqual(await peer.request(), ['LEASE.VOID', 'a*']);
    peer.write(':1\r\n');
    assert.deepEqual(await peer.request(), ['SCAN', '0', 'MATCH', 'a\\**', 'COUNT', '1000']);
    // Older nodes also list the entries of tags.
    peer.write('*2\r\n$2\r\n17\r\n*3\r\n$3\r\na*1\r\n$8\r\na*\0tag:t\r\n$3\r\na*\xff\r\n');
    assert.deepEqual(await peer.request(), ['INFO', 'server']);
    assert.deepEqual(await peer.request(), ['UNLINK', 'a*1', 'a*\xff']);
    peer.write('$8\r\nrun_id:1\r\n:2\r\n');
    assert.deepEqual(await peer.request(), ['SCAN', '17', 'MATCH', 'a\\**', 'COUNT', '1000']);
    peer.write('*2\r\n$1\r\n0\r\n*1\r\n$3\r\na*2\r\n');
    assert.deepEqual(await peer.request(), ['UNLINK', 'a*2']);
    peer.write(':1\r\n');
    // The reply to this waits for the deletes of other clients, whose keys the scan no longer found.
    assert.deepEqual(await peer.request(), ['LEASE.VOID', 'a*\0']);
    peer.write(':0\r\n');
    assert.equal(await cleared, 3);
    const all = driver.clear('', 1_000);
    assert.deepEqual(await peer.request(), ['LEASE.VOID', '']);
    peer.write(':0\r\n');
    assert.deepEqual(await peer.request(), ['SCAN', '0', 'COUNT', '1000']);
    peer.write('*2\r\n$1\r\n0\r\n*0\r\n');
    assert.deepEqual(await peer.request(), ['LEASE.VOID', '\0']);
    peer.write(':0\r\n');
    assert.equal(await all, 0);
  });
});

test('increments use INCRBY with a node that does not know LEASE.INCR', async () => {
  await withDriver({ tracks: false }, async ({ driver, peer }) => {
    const first = driver.increment('k', 2, 5_000, 1_000, { tags: ['t'] });
    assert.deepEqual(await peer.request(), ['LEASE.INCR', 'k', '2', 'PX', '5000', 'TAGS', '1', 't']);
    peer.write("-ERR unknown command 'LEASE.INCR'\r\n");
    for (const count of [() => first, () => driver.increment('k', 2, 5_000, 1_000)]) {
      const sum = count();
      assert.deepEqual(await peer.request(), ['INCRBY', 'k', '2']);
      assert.deepEqual(await peer.request(), ['PEXPIRE', 'k', '5000', 'NX']);
      peer.write(':7\r\n:1\r\n');
      assert.equal(await sum, 7);
    }
  });
});

test('a failed load releases its lease even if the node does not accept its tags', async () => {
  await withDriver({ tracks: false }, async ({ driver, peer }) => {
    for (const [refusal, retry] of [
      ['ERR syntax error', 'LEASE.FAIL k t down PX 500'],
      ['NOPERM No permissions to access a key', 'LEASE.FAIL k t'],
    ]) {
      const failed = driver.fail('k', 't', 'down', 500, 1_000, ['red']);
      assert.equal((await peer.request()).join(' '), 'LEASE.FAIL k t down PX 500 TAGS 1 red');
      peer.write(`-${refusal}\r\n`);
      assert.equal((await peer.request()).join(' '), retry);
      peer.write(':1\r\n');
      assert.equal(await failed, false);
    }
  });
});

test('TTLs are sent as integers within the limits of the node', async () => {
  await withDriver({ tracks: false }, async ({ driver, peer }) => {
    const never = Number.POSITIVE_INFINITY;
    const fills: readonly (readonly [ttlMs: number, freshMs: number, loadMs: number, words: string])[] = [
      [1_000.4, 500.6, 3.2, 'PX 1000 FRESH 501 LOAD 3'],
      [1_000, 1_000, 0, 'PX 1000'],
      [0.1, 0.01, 0, 'PX 1 FRESH 1'],
      [never, never, 0, ''],
      [never, 5, 0, 'FRESH 5'],
      [1e15, 1e14, 0, ''],
    ];
    for (const [ttlMs, freshMs, loadMs, words] of fills) {
      const filled = driver.fill('k', 't', { data: 'v', ttlMs, freshMs, loadMs, isAbsent: false }, 1_000);
      assert.deepEqual((await peer.request()).join(' '), `LEASE.FILL k t v ${words}`.trim());
      peer.write(':0\r\n');
      assert.equal(await filled, false);
    }
  });
});

test('pushes and replies are reported in the order in which they arrive', async () => {
  await withDriver({ tracks: true }, async ({ driver, peer, told }) => {
    const handler = {
      onAnswer: ({ status }: Answer) => told.push(status),
      onError: (error: unknown) => assert.fail(String(error)),
    };
    const reads = [driver.read('a', 'lease', 1_000, handler), driver.read('b', 'look', 1_000, handler)];
    assert.deepEqual(await peer.request(), ['LEASE.GET', 'a']);
    assert.deepEqual(await peer.request(), ['LEASE.GET', 'b', 'NOLEASE']);
    peer.write(
      '*4\r\n$3\r\nhit\r\n$1\r\n1\r\n:5\r\n:0\r\n>2\r\n$10\r\ninvalidate\r\n*2\r\n$1\r\na\r\n$1\r\nb\r\n' +
        '>3\r\n$5\r\nlease\r\n$1\r\nw\r\n$6\r\nfilled\r\n*1\r\n$4\r\nmiss\r\n>2\r\n$10\r\ninvalidate\r\n_\r\n',
    );
    await Promise.all(reads);
    await eventually(() => told.length === 8, 'all replies and pushes were read');
    assert.deepEqual(told, [
      'stamp',
      'hit',
      'invalidated a of 3',
      'invalidated b of 3',
      'woken w',
      'stamp',
      'miss',
      'invalidated undefined of 3',
    ]);
  });
});

const bulk = (text: string): string => `$${Buffer.byteLength(text)}\r\n${text}\r\n`;

test('a late reply causes a release only if it grants a load lease', async () => {
  const lateAnswers: readonly (readonly [
    mode: ReadMode | 'write',
    answer: string,
    token: string | undefined,
  ])[] = [
    ['lease', `*3\r\n${bulk('load')}${bulk('t1')}:5000\r\n`, 't1'],
    ['lease', `*5\r\n${bulk('refresh')}${bulk('[1]')}:5\r\n:5\r\n${bulk('t2')}`, 't2'],
    ['early', `*5\r\n${bulk('refresh')}${bulk(`"${'v'.repeat(100_000)}"`)}:0\r\n:5\r\n${bulk('t3')}`, 't3'],
    ['lease', `*5\r\n${bulk('refresh')}_\r\n:5\r\n:5\r\n${bulk('t4')}`, 't4'],
    ['write', `*3\r\n${bulk('load')}${bulk('t5')}:5000\r\n`, 't5'],
    ['lease', `*3\r\n${bulk('load')}_\r\n:0\r\n`, undefined],
    ['lease', `*4\r\n${bulk('hit')}${bulk('t')}:5\r\n:5\r\n`, undefined],
    ['lease', `*5\r\n${bulk('stale')}${bulk('1')}:5\r\n:5\r\n:9\r\n`, undefined],
    ['write', '-ERR no\r\n', undefined],
  ];
  await withDriver({ tracks: false }, async ({ driver, peer, time }) => {
    // A call with a long deadline keeps the connection from being dropped.
    const patient = driver.remove('patient', 60_000);
    await peer.request();
    const calls = lateAnswers.map(([mode], i) =>
      mode === 'write' ? driver.beginWrite(`k${i}`, 100) : driver.read(`k${i}`, mode, 100, returnAnswer),
    );
    for (const _ of calls) await peer.request();
    const settled = Promise.allSettled(calls);
    time.advance(200);
    for (const call of await settled)
      assert.ok(call.status === 'rejected' && call.reason.code === 'DEADLINE');
    peer.write(':1\r\n');
    await patient;
    for (const [i, [, answer, token]] of lateAnswers.entries()) {
      peer.write(answer);
      if (token === undefined) continue;
      assert.deepEqual(await peer.request(), ['LEASE.FAIL', `k${i}`, token]);
    }
    const next = driver.read('next', 'look', 1_000, returnAnswer);
    assert.deepEqual(await peer.request(), ['LEASE.GET', 'next', 'NOLEASE']);
    for (const [, , token] of lateAnswers) if (token !== undefined) peer.write(':1\r\n');
    peer.write(`*1\r\n${bulk('miss')}`);
    assert.equal((await next).status, 'miss');
  });
});

test('a load lease is released even if the deadline passes in the middle of the reply that grants it', async () => {
  const answers: readonly (readonly string[])[] = [
    [`*3\r\n${bulk('load')}`, `${bulk('token')}:5000\r\n`],
    [`*3\r\n${bulk('load')}${bulk('token')}`, ':5000\r\n'],
    [`*5\r\n${bulk('refresh')}`, `${bulk('[1]')}:5\r\n:5\r\n${bulk('token')}`],
    [`*5\r\n${bulk('refresh')}${bulk('[1]')}:5\r\n`, `:5\r\n${bulk('token')}`],
  ];
  await withDriver({ tracks: false }, async ({ driver, peer, time }) => {
    for (const [first, rest] of answers) {
      const before = driver.remove('before', 1_000);
      const late = assert.rejects(driver.read('k', 'lease', 100, returnAnswer), { code: 'DEADLINE' });
      await peer.request();
      await peer.request();
      peer.write(`:1\r\n${first}`);
      await before;
      time.advance(200);
      await late;
      peer.write(rest);
      assert.deepEqual(await peer.request(), ['LEASE.FAIL', 'k', 'token']);
      peer.write(':1\r\n');
    }
  });
});
