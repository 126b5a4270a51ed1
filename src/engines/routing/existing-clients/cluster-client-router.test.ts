import assert from 'node:assert/strict';
import { test } from 'vitest';
import { textSlot } from '../../../base/index.js';
import { eventually, ManualTime } from '../../connection/fake-server.testkit.js';
import type { Answer } from '../../drivers/answer.js';
import { returnAnswer } from '../../drivers/engine.js';
import { recordingListener } from '../../drivers/recording-listener.testkit.js';
import { FakeClient, type FakeCommand } from '../../drivers/redis/existing-clients/fake-client.testkit.js';
import { refuseNodes } from '../../drivers/redis/lua/lua-script.js';
import { writeTagHeader } from '../../drivers/redis/tags/tag-format.js';
import { slotOf } from '../../keys/slot-of.js';
import { jsonSerializer } from '../../values/serializer.js';
import { circuitDefaults } from '../circuit-breaker.pure.js';
import { ClusterClientRouter } from './cluster-client-router.js';

const HALF = 8_192;
const [LOW, HIGH] = [(slot: number) => slot < HALF, (slot: number) => slot >= HALF].map(
  (isWanted) => ['a', 'b', 'c', 'd', 'e', 'f'].find((key) => isWanted(textSlot(key))) as string,
);

/** A cluster of two servers. The second one replies only while `isWell` is true. */
class Stage {
  readonly time = new ManualTime();
  readonly told: string[] = [];
  readonly sent: string[] = [];
  isWell = true;
  tellsSlots = true;
  /** The number of requests for the slots. */
  asked = 0;
  second = 'second';
  /** The tag of every value. Its key is missing, so the values count as deleted. */
  tag: string | undefined;
  readonly driver: ClusterClientRouter;

  constructor() {
    const client = new FakeClient((command) => this.#answer(command), { isCluster: true });
    const options = { serializer: jsonSerializer, leaseMs: 5_000 };
    const listener = {
      ...recordingListener([]),
      onReachability: (problem: Error | undefined, _: number, server = 'all') =>
        this.told.push(`${server} ${problem === undefined ? 'reachable' : 'unreachable'}`),
    };
    this.driver = new ClusterClientRouter(client, options, listener, this.time);
  }

  read(key: string): Promise<Answer> {
    return this.driver.read(key, 'look', 100, returnAnswer);
  }

  #answer({ args, key }: FakeCommand): unknown {
    if (args[0] === 'CLUSTER') {
      this.asked++;
      if (!this.tellsSlots) return undefined;
      const second = ['h', 2, this.second];
      return [
        [0, HALF - 1, ['h', 1, 'first']],
        [HALF, 16_383, second],
      ];
    }
    if (key !== undefined && !this.isWell && slotOf(key) >= HALF) return undefined;
    if (args[1] === 'return 1' || args[1] === refuseNodes) return 1;
    this.sent.push(String(key));
    if (this.tag !== undefined && !args.includes('gone')) {
      const header = writeTagHeader([{ tag: this.tag, generation: 'g', expiries: 0 }]);
      return key === this.tag ? null : Promise.reject(new Error(`TAGGED ${header}`));
    }
    return [Buffer.from('miss')];
  }
}

async function withFailedServer(body: (stage: Stage) => Promise<void>): Promise<void> {
  const stage = new Stage();
  const { driver, time } = stage;
  try {
    await driver.ready();
    time.advance(1);
    await eventually(() => driver.nodeOf(LOW) !== driver.nodeOf(HIGH), 'the slots are known');
    assert.deepEqual(stage.told.splice(0), ['all reachable']);
    stage.isWell = false;
    for (let i = 0; i < circuitDefaults.maxFailuresInRow; i++) {
      const read = assert.rejects(stage.read(HIGH), { code: 'DEADLINE' });
      time.advance(130);
      await read;
    }
    await assert.rejects(stage.read(HIGH), { code: 'NODE_DOWN' });
    await body(stage);
  } finally {
    driver.close();
  }
}

/** Advances the time until a condition holds. */
function passUntil({ time }: Stage, condition: () => boolean, what: string): Promise<void> {
  return eventually(() => {
    time.advance(100);
    return condition();
  }, what);
}

test('a server that does not reply fails only the calls for its own keys', async () => {
  await withFailedServer(async (stage) => {
    assert.equal((await stage.read(LOW)).status, 'miss');
    await assert.rejects(stage.read(HIGH), { code: 'NODE_DOWN' });
    assert.deepEqual(stage.sent, [LOW]);
  });
});

test('the circuit breaker of a server blocks the use of its tags, but not their invalidation', async () => {
  await withFailedServer(async ({ driver, time }) => {
    const value = { data: '1', ttlMs: 1_000, freshMs: 1_000, loadMs: 0, isAbsent: false, tags: [HIGH] };
    await assert.rejects(driver.put(LOW, value, 100), { code: 'NODE_DOWN' });
    const changed = assert.rejects(driver.invalidateTag(HIGH, 'delete', 100), { code: 'DEADLINE' });
    time.advance(130);
    await changed;
  });
});

test('a server is used again even if the first read needs a tag on the same server', async () => {
  await withFailedServer(async (stage) => {
    stage.isWell = true;
    stage.tag = `{${HIGH}}tag`;
    stage.time.advance(circuitDefaults.firstPauseMs);
    assert.equal((await stage.read(HIGH)).status, 'miss');
    assert.equal((await stage.read(HIGH)).status, 'miss');
  });
});

test('a server is reported as unreachable when it does not reply, and is used again as soon as it does', async () => {
  await withFailedServer(async (stage) => {
    const { told } = stage;
    await passUntil(stage, () => told.length > 0, 'the outage is reported');
    assert.deepEqual(told.splice(0), ['h:2 unreachable']);
    stage.isWell = true;
    await passUntil(stage, () => told.length > 0, 'the recovery is reported');
    assert.deepEqual(told, ['h:2 reachable']);
    assert.equal((await stage.read(HIGH)).status, 'miss');
  });
});

test('the whole cluster is reported as unreachable while the first request for the slots receives no reply', async () => {
  const stage = new Stage();
  const { driver, told } = stage;
  stage.tellsSlots = false;
  try {
    await driver.ready();
    await passUntil(stage, () => told.length > 1, 'the outage is reported');
    stage.tellsSlots = true;
    await passUntil(stage, () => told.length > 2, 'the recovery is reported');
    assert.deepEqual(told, ['all reachable', 'all unreachable', 'all reachable']);
    assert.notEqual(driver.nodeOf(LOW), driver.nodeOf(HIGH));
  } finally {
    driver.close();
  }
});

test('a server that takes over the slots is used immediately', async () => {
  await withFailedServer(async (stage) => {
    const before = stage.driver.nodeOf(HIGH);
    stage.isWell = true;
    stage.second = 'third';
    await passUntil(stage, () => stage.driver.nodeOf(HIGH) !== before, 'the slots were read again');
    assert.equal((await stage.read(HIGH)).status, 'miss');
  });
});

test('a closed driver reports nothing about servers whose ping is still in flight', async () => {
  await withFailedServer(async (stage) => {
    stage.time.advance(250);
    await new Promise(setImmediate);
    stage.driver.close();
    await new Promise(setImmediate);
    assert.deepEqual(stage.told, []);
  });
});

test('the health checks stop when all servers reply', async () => {
  await withFailedServer(async (stage) => {
    const passSeconds = async (count: number): Promise<void> => {
      for (let i = 0; i < count; i++) {
        stage.time.advance(1_000);
        await new Promise(setImmediate);
      }
    };
    await passSeconds(5);
    const before = stage.asked;
    await passSeconds(5);
    assert.ok(stage.asked > before, 'the checks continue while a server is unreachable');
    stage.isWell = true;
    await passSeconds(5);
    const after = stage.asked;
    await passSeconds(50);
    assert.equal(stage.asked, after);
  });
});
