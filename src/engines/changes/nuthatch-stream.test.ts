import assert from 'node:assert/strict';
import { Socket } from 'node:net';
import { test, vi } from 'vitest';
import { eventually, type FakePeer, FakeServer, ManualTime } from '../connection/fake-server.testkit.js';
import type { Answer } from '../drivers/answer.js';
import { type EngineListener, returnAnswer } from '../drivers/engine.js';
import { NuthatchDriver } from '../drivers/nuthatch/nuthatch-driver.js';
import { recordingListener } from '../drivers/recording-listener.testkit.js';
import { jsonSerializer } from '../values/serializer.js';
import type { HitConfirmer } from './hit-confirmer.js';
import { ALL_VALUES } from './interest.testkit.js';

const LEASE_MS = 100;
const DEADLINE_MS = 10_000;
const FIRST_PAUSE_MS = 1_000;

const TRACKING = 'CLIENT TRACKING ON NOLOOP OPTIN';
const CACHING = 'CLIENT CACHING YES';
const FIRST_PROBE = [TRACKING, 'LEASE.TAGS ON', 'LEASE.PUSHES 0 0'];
const LOOK = 'LEASE.GET k NOLEASE';
const SKIP = 'CLIENT REPLY SKIP';

const OK = '+OK\r\n';
const HIT = '*4\r\n$3\r\nhit\r\n$1\r\n1\r\n:5000\r\n:0\r\n';
const PUSH = '>2\r\n$10\r\ninvalidate\r\n*1\r\n$1\r\nk\r\n';
const UNLEASED_PUSH = '>3\r\n$10\r\ninvalidate\r\n*1\r\n$1\r\nk\r\n$7\r\nnolease\r\n';
const granted = (count: number, ms: number): string => `*2\r\n:${count}\r\n:${ms}\r\n`;

/** A driver and its fake node. The near cache wants every key but 'cold'. */
class Stage {
  readonly time = new ManualTime();
  readonly told: string[] = [];
  readonly leases: [sinceMs: number, untilMs: number | undefined][] = [];
  readonly driver: NuthatchDriver;
  peer!: FakePeer;
  onInvalidated = (): void => {};
  readonly #server: FakeServer;

  constructor(server: FakeServer) {
    const recording = recordingListener(this.told);
    const listener: EngineListener = {
      ...recording,
      stamp: () => 7,
      onInvalidated: (key, node) => {
        recording.onInvalidated(key, node);
        this.onInvalidated();
      },
      onUntracked: (key) => this.told.push(`untracked ${key}`),
      onTrusted: (sinceMs, _node, untilMs) => this.leases.push([sinceMs, untilMs]),
      takeUsage: () => ({
        hotKeys: [['hot', 9]],
        otherHits: 4,
        usedKeys: [{ key: 'k', tags: undefined, hits: 2 }],
      }),
    };
    const near = { ...ALL_VALUES, leaseMs: LEASE_MS, wants: (key: string) => key !== 'cold' };
    const options = { serializer: jsonSerializer, leaseMs: 5_000, near };
    const address = { port: server.port, time: this.time, maxSilenceMs: 60_000, maxRetryMs: 50 };
    this.#server = server;
    this.driver = new NuthatchDriver(address, options, listener);
  }

  async accept(): Promise<void> {
    this.peer = await this.#server.peer();
    await this.peer.greet(1);
    await this.driver.ready();
    assert.deepEqual(this.told.splice(0), ['reachable 0']);
  }

  async reconnect(): Promise<void> {
    this.peer.close();
    await eventually(() => this.told.includes('unreachable 0'), 'the connection is lost');
    assert.deepEqual(this.told.splice(0), ['untrusted 0', 'unreachable 0']);
    this.time.advance(50);
    await this.accept();
  }

  /** Asserts that these are the next commands. */
  async receives(...commands: string[]): Promise<void> {
    for (const command of commands) assert.equal((await this.peer.request()).join(' '), command);
  }

  /** Checks the commands that a call has sent, replies to them, and returns its result. */
  async answer<T>(call: T, commands: readonly string[], replies: string): Promise<Awaited<T>> {
    await this.receives(...commands);
    this.peer.write(replies);
    return await call;
  }

  look(key = 'k'): Promise<Answer> {
    return this.driver.read(key, 'look', DEADLINE_MS, returnAnswer);
  }

  fill(isKept: boolean): Promise<boolean> {
    const payload = { data: '1', ttlMs: 9, freshMs: 9, loadMs: 0, isAbsent: false, isKept };
    return this.driver.fill('k', 't', payload, DEADLINE_MS);
  }

  /** Makes the first wanted read of a connection, which starts tracking. */
  async track(): Promise<HitConfirmer> {
    const replies = OK + OK + granted(0, 0) + OK + HIT;
    const { confirmer } = await this.answer(this.look(), [...FIRST_PROBE, CACHING, LOOK], replies);
    assert.ok(confirmer !== undefined);
    return confirmer;
  }

  /** Returns true if the confirmation, which must report `read` pushes, succeeds with these replies. */
  async confirms(confirmer: HitConfirmer, read: number, replies: string): Promise<boolean> {
    const outcome = await this.answer(confirmer.confirm('k'), [`LEASE.PUSHES ${read} ${LEASE_MS}`], replies);
    return outcome?.confirmer === confirmer;
  }

  /** Asserts that the driver has sent nothing else, by showing that a new command is the next one to arrive. */
  async isSilent(): Promise<void> {
    await this.answer(this.look('cold'), ['LEASE.GET cold NOLEASE'], HIT);
  }
}

async function withStage(body: (stage: Stage) => Promise<void>): Promise<void> {
  const server = await FakeServer.start();
  const stage = new Stage(server);
  try {
    await stage.accept();
    await body(stage);
  } finally {
    stage.driver.close();
    await server.stop();
  }
}

test('tracking starts with the first wanted read, and only the answers to wanted reads may be kept', async () => {
  await withStage(async (stage) => {
    const COLD = 'LEASE.GET cold NOLEASE';
    const read = () => Promise.all([stage.look('cold'), stage.look(), stage.look('cold')]);
    const first = await stage.answer(
      read(),
      [COLD, ...FIRST_PROBE, CACHING, LOOK, COLD],
      HIT + OK + OK + granted(0, 0) + OK + HIT + HIT,
    );
    const second = await stage.answer(read(), [COLD, `${LOOK} KEEP`, COLD], HIT.repeat(3));
    for (const answers of [first, second]) {
      const mayKeep = answers.map(({ confirmer }) => confirmer !== undefined);
      assert.deepEqual(mayKeep, [false, true, false]);
    }
    assert.deepEqual([stage.told, stage.leases], [[], []]);
  });
});

test('a read inside a loader is not tracked', async () => {
  await withStage(async (stage) => {
    await stage.track();
    const read = stage.driver.read('k', 'nested', DEADLINE_MS, returnAnswer);
    assert.equal((await stage.answer(read, ['LEASE.GET k NESTED'], HIT)).confirmer, undefined);
  });
});

test('a read lease has the length that the node has granted, and counts from the time of the request', async () => {
  await withStage(async (stage) => {
    const { time, peer, leases } = stage;
    const confirmer = await stage.track();
    for (const [delayMs, grantedMs] of [
      [30, LEASE_MS],
      [400, LEASE_MS],
      [0, 40],
    ]) {
      const sentMs = time.now();
      const confirmation = confirmer.confirm('k');
      await stage.receives(`LEASE.PUSHES 0 ${LEASE_MS}`);
      time.advance(delayMs);
      peer.write(granted(0, grantedMs));
      assert.equal((await confirmation)?.confirmer, confirmer);
      assert.deepEqual(leases.splice(0), [[sentMs, sentMs + grantedMs]]);
    }
  });
});

test('a grant of 0 ms confirms the hit, but is no read lease', async () => {
  await withStage(async (stage) => {
    assert.equal(await stage.confirms(await stage.track(), 0, granted(0, 0)), true);
    assert.deepEqual([stage.told, stage.leases], [[], []]);
  });
});

test('hits share a confirmation only until it has been written', async () => {
  await withStage(async (stage) => {
    const confirmer = await stage.track();
    const first = confirmer.confirm('a');
    assert.equal(confirmer.confirm('b'), first);
    await stage.receives(`LEASE.PUSHES 0 ${LEASE_MS}`);
    assert.equal(await stage.confirms(confirmer, 0, granted(0, 0).repeat(2)), true);
    await stage.isSilent();
  });
});

test('a node without a write lease is untrusted before its next reply, and is probed again after a pause', async () => {
  await withStage(async (stage) => {
    const { driver, time, told, leases } = stage;
    const confirmer = await stage.track();
    const confirmation = confirmer.confirm('k');
    const handler = { onAnswer: () => [...told], onError: () => assert.fail() };
    const toldBefore = driver.read('k', 'look', DEADLINE_MS, handler);
    await stage.answer(toldBefore, [`LEASE.PUSHES 0 ${LEASE_MS}`, `${LOOK} KEEP`], `_\r\n${HIT}`);
    assert.deepEqual(await toldBefore, ['untrusted 0']);
    assert.equal((await confirmation)?.confirmer, undefined);
    assert.equal(confirmer.confirm('k'), undefined);
    time.advance(FIRST_PAUSE_MS - 1);
    assert.equal((await stage.answer(stage.look(), [LOOK], HIT)).confirmer, undefined);
    time.advance(1);
    await stage.answer(stage.look(), ['LEASE.PUSHES 0 0', CACHING, LOOK], granted(0, 0) + OK + HIT);
    assert.equal(leases.length, 0);
    assert.equal(await stage.confirms(confirmer, 0, granted(0, LEASE_MS)), true);
    assert.equal(leases.length, 1);
  });
});

test('a lost invalidation makes the node untrusted, and is then acknowledged so that no delete waits for it', async () => {
  await withStage(async (stage) => {
    const confirmer = await stage.track();
    assert.equal(await stage.confirms(confirmer, 0, granted(2, LEASE_MS)), false);
    assert.deepEqual([stage.told[0], stage.leases], ['untrusted 0', []]);
    await stage.receives(SKIP, 'LEASE.PUSHES 2 0');
    stage.time.advance(FIRST_PAUSE_MS);
    await stage.answer(stage.look(), ['LEASE.PUSHES 2 0', CACHING, LOOK], granted(2, 0) + OK + HIT);
    assert.equal(await stage.confirms(confirmer, 2, PUSH + granted(3, LEASE_MS)), true);
    assert.equal(stage.leases.length, 1);
  });
});

test('an error or a late reply neither confirms a hit nor gives a read lease, and invalidations are still acknowledged', async () => {
  await withStage(async (stage) => {
    assert.equal(await stage.confirms(await stage.track(), 0, `-ERR no\r\n${PUSH}`), false);
    await stage.receives(SKIP, 'LEASE.PUSHES 1 0');
    assert.deepEqual(stage.leases, []);
  });
  await withStage(async (stage) => {
    const confirmation = (await stage.track()).confirm('k');
    await stage.receives(`LEASE.PUSHES 0 ${LEASE_MS}`);
    stage.time.advance(2 * DEADLINE_MS);
    assert.equal((await confirmation)?.confirmer, undefined);
    stage.peer.write(granted(0, LEASE_MS) + PUSH);
    await stage.receives(SKIP, 'LEASE.PUSHES 1 0');
    assert.deepEqual(stage.leases, []);
  });
});

test('invalidations are acknowledged after their keys have been dropped, and together if they arrive together', async () => {
  await withStage(async (stage) => {
    await stage.track();
    stage.peer.write(PUSH + PUSH);
    const write = vi.spyOn(Socket.prototype, 'write');
    const writesAtDrop: number[] = [];
    stage.onInvalidated = () => void writesAtDrop.push(write.mock.calls.length);
    try {
      await stage.receives(SKIP, 'LEASE.PUSHES 2 0');
      assert.deepEqual([writesAtDrop, write.mock.calls.length], [[0, 0], 1]);
    } finally {
      write.mockRestore();
    }
    assert.deepEqual(stage.told, ['invalidated k of 0', 'invalidated k of 0']);
    await stage.isSilent();
  });
});

test('an invalidation outside a read lease is counted, but not acknowledged', async () => {
  await withStage(async (stage) => {
    const confirmer = await stage.track();
    stage.peer.write(UNLEASED_PUSH);
    await eventually(() => stage.told.length > 0, 'the push was read');
    assert.equal(await stage.confirms(confirmer, 1, UNLEASED_PUSH + granted(2, LEASE_MS)), true);
    assert.deepEqual(stage.told, ['invalidated k of 0', 'invalidated k of 0']);
    await stage.isSilent();
  });
});

test("only the acknowledgement of this client's own delete waits for the end of the iteration", async () => {
  for (const key of ['k', 'another']) {
    await withStage(async (stage) => {
      await stage.track();
      const removed = stage.driver.remove(key, DEADLINE_MS);
      await stage.receives(`UNLINK ${key}`);
      stage.peer.write(`:1\r\n${PUSH}`);
      const write = vi.spyOn(Socket.prototype, 'write');
      await removed;
      await new Promise((resolve) => process.nextTick(resolve));
      const writes = write.mock.calls.length;
      write.mockRestore();
      assert.equal(writes, key === 'k' ? 0 : 1);
      await stage.receives(SKIP, 'LEASE.PUSHES 1 0');
    });
  }
});

test.for([
  ['refuses CLIENT TRACKING', `-NOPERM no\r\n${OK}-ERR not tracking\r\n-ERR not tracking\r\n`],
  ['has version 0.1.0', `${OK}${OK}-ERR syntax error\r\n${OK}`],
  ['has never had a write lease', `${OK}${OK}_\r\n${OK}`],
])('a node that %s never gets KEEP, and is probed at growing intervals', async ([, replies]) => {
  await withStage(async (stage) => {
    for (const pauseMs of [FIRST_PAUSE_MS, 2 * FIRST_PAUSE_MS]) {
      const probed = await stage.answer(stage.look(), [...FIRST_PROBE, CACHING, LOOK], replies + HIT);
      assert.deepEqual([probed.value, probed.confirmer], [1, undefined]);
      await stage.answer(stage.fill(true), ['LEASE.FILL k t 1 PX 9'], ':1\r\n');
      stage.time.advance(pauseMs - 1);
      assert.equal((await stage.answer(stage.look(), [LOOK], HIT)).confirmer, undefined);
      stage.time.advance(1);
    }
    await stage.track();
  });
});

test('a read whose CLIENT CACHING is refused cannot be kept, but the next one can', async () => {
  await withStage(async (stage) => {
    const replies = `${OK}${OK}${granted(0, 0)}-NOPERM no\r\n${HIT}`;
    const refused = await stage.answer(stage.look(), [...FIRST_PROBE, CACHING, LOOK], replies);
    assert.deepEqual([refused.value, refused.confirmer], [1, undefined]);
    assert.notEqual((await stage.answer(stage.look(), [`${LOOK} KEEP`], HIT)).confirmer, undefined);
  });
});

test('a kept fill carries KEEP, or is reported as untracked if its connection does not track', async () => {
  await withStage(async (stage) => {
    const FILL = 'LEASE.FILL k t 1 PX 9';
    await stage.track();
    await stage.answer(stage.fill(true), [`${FILL} KEEP`], ':1\r\n');
    await stage.answer(stage.fill(false), [FILL], ':1\r\n');
    await stage.reconnect();
    await stage.answer(stage.fill(false), [FILL], ':1\r\n');
    assert.deepEqual(stage.told, []);
    await stage.answer(stage.fill(true), [FILL], ':1\r\n');
    assert.deepEqual(stage.told, ['untracked k']);
  });
});

test('a new connection confirms nothing before its own probe, and counts its invalidations from 0', async () => {
  await withStage(async (stage) => {
    const confirmer = await stage.track();
    assert.equal(await stage.confirms(confirmer, 0, UNLEASED_PUSH + granted(1, LEASE_MS)), true);
    stage.told.length = 0;
    const inFlight = confirmer.confirm('k');
    await stage.reconnect();
    assert.equal((await inFlight)?.confirmer, undefined);
    assert.equal(confirmer.confirm('k'), undefined);
    assert.equal(await stage.confirms(await stage.track(), 0, granted(0, LEASE_MS)), true);
  });
});

test('closing a driver drops its values and ends its read lease, so that no delete has to wait for it', async () => {
  await withStage(async (stage) => {
    await stage.confirms(await stage.track(), 0, granted(0, LEASE_MS));
    stage.driver.close();
    assert.deepEqual(stage.told, ['untrusted 0']);
    await stage.receives(SKIP, 'CLIENT TRACKING OFF');
    await stage.peer.closed();
  });
  await withStage(async ({ driver, peer }) => {
    driver.close();
    await peer.closed();
    assert.equal(peer.unread, 0, 'a connection that has never tracked sends no farewell');
  });
});

test('an idle stream sends nothing, apart from one report of its last hits', async () => {
  await withStage(async (stage) => {
    const { time, peer } = stage;
    time.advance(60_000);
    const confirmer = await stage.track();
    await stage.confirms(confirmer, 0, granted(0, LEASE_MS));
    confirmer.planReport();
    confirmer.planReport();
    time.advance(250);
    await stage.receives('LEASE.PUSHES NOLEASE  -4 hot 9 k 0');
    peer.write(':0\r\n');
    await stage.isSilent();
    time.advance(60_000);
    assert.equal(time.alive, 0);
    await stage.isSilent();
    assert.deepEqual(stage.told, []);
  });
});
