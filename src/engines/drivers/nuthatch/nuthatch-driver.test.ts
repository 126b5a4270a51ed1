import assert from 'node:assert/strict';
import { test } from 'vitest';
import { ALL_VALUES } from '../../changes/interest.testkit.js';
import { eventually, type FakePeer, FakeServer, ManualTime } from '../../connection/fake-server.testkit.js';
import { jsonSerializer } from '../../values/serializer.js';
import type { Answer } from '../answer.js';
import { type ReadMode, returnAnswer } from '../engine.js';
import { recordingListener } from '../recording-listener.testkit.js';
import { NuthatchDriver } from './nuthatch-driver.js';

interface Stage {
  readonly driver: NuthatchDriver;
  readonly peer: FakePeer;
  readonly time: ManualTime;
  readonly told: string[];
}

/** Runs `body` with a driver that is connected to a fake node. */
async function withDriver(
  { tracks }: { tracks: boolean },
  body: (stage: Stage) => Promise<void>,
): Promise<void> {
  const server = await FakeServer.start();
  const time = new ManualTime();
  const told: string[] = [];
  const listener = recordingListener(told);
  const options = {
    serializer: jsonSerializer,
    leaseMs: 5_000,
    near: tracks ? ALL_VALUES : undefined,
    node: 3,
  };
  const driver = new NuthatchDriver({ port: server.port, time }, options, listener);
  try {
    const peer = await server.peer();
    await peer.greet(1);
    await driver.ready();
    assert.deepEqual(told.splice(0), ['reachable 3']);
    await body({ driver, peer, time, told });
  } finally {
    driver.close();
    await server.stop();
  }
}

test('clear voids the load leases first, and then deletes the keys page by page without altering their bytes', async () => {
  await withDriver({ tracks: false }, async ({ driver, peer }) => {
    const cleared = driver.clear('a*', 1_000);
    assert.deepEqual(await peer.request(), ['LEASE.VOID', 'a*']);
    peer.write(':1\r\n');
    assert.deepEqual(await peer.request(), ['SCAN', '0', 'MATCH', 'a\\**', 'COUNT', '1000']);
    peer.write('*2\r\n$2\r\n17\r\n*2\r\n$3\r\na*1\r\n$3\r\na*\xff\r\n');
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

test('a failed load releases its lease even if the node does not accept its tags', async () => {
  await withDriver({ tracks: false }, async ({ driver, peer }) => {
    const failed = driver.fail('k', 't', 'down', 500, 1_000, ['red']);
    assert.equal((await peer.request()).join(' '), 'LEASE.FAIL k t down PX 500 TAGS 1 red');
    peer.write('-NOPERM No permissions to access a key\r\n');
    assert.equal((await peer.request()).join(' '), 'LEASE.FAIL k t');
    peer.write(':1\r\n');
    assert.equal(await failed, false);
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
    const first = driver.read('first', 'look', 1_000, returnAnswer);
    await peer.answerProbe();
    await peer.request();
    peer.write(`*1\r\n${bulk('miss')}`);
    await first;
    told.length = 0;
    const handler = {
      onAnswer: ({ status }: Answer) => told.push(status),
      onError: (error: unknown) => assert.fail(String(error)),
    };
    const reads = [driver.read('a', 'lease', 1_000, handler), driver.read('b', 'look', 1_000, handler)];
    assert.deepEqual(await peer.request(), ['LEASE.GET', 'a', 'KEEP']);
    assert.deepEqual(await peer.request(), ['LEASE.GET', 'b', 'NOLEASE', 'KEEP']);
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
