import assert from 'node:assert/strict';
import fc from 'fast-check';
import { test, vi } from 'vitest';
import { Block, byteString } from '../../base/index.js';
import { verifyStore } from '../../store/store-checks.testkit.js';
import { anyCommand, passingMs } from '../commands/any-command.testkit.js';
import { startCacheNode } from '../node.js';
import type { NodeRuntime } from '../node-runtime.js';
import { encode } from '../test-client.testkit.js';
import { DirectClient, encodeAll } from './direct-client.testkit.js';

const time = { wallMs: 1_800_000_000_000 };
const clock = { wallMs: () => time.wallMs, monotonicMs: () => 1000 };

class Side {
  readonly node: NodeRuntime;
  readonly stop: () => Promise<void>;
  readonly client: DirectClient;
  /** Watches keys now and then. */
  readonly watcher: DirectClient;

  static async start(way: 'in batches' | 'one by one'): Promise<Side> {
    const { running, inside } = await startCacheNode({ port: 0, maxMemoryBytes: 2 ** 21, clock });
    const side = new Side(inside, () => running.stop());
    if (way === 'one by one') side.client.session.reader.giveTo = () => false;
    return side;
  }

  private constructor(node: NodeRuntime, stop: () => Promise<void>) {
    this.node = node;
    this.stop = stop;
    this.client = new DirectClient(node);
    this.watcher = new DirectClient(node);
  }

  /** Everything else that commands leave behind. */
  get traces(): object {
    const { commands, store } = this.node;
    const names: string[] = [];
    const walk = store.walkByUse();
    while (!walk.isOver)
      walk.next((ref) => {
        const key = Block.ofLength(store.keyLength(ref));
        store.copyKey(ref, key, 0);
        names.push(`${byteString(key, 0, key.bytes.length)} until ${store.expiry(ref)}`);
        return true;
      });
    walk.end();
    const calls = commands.list.map(({ name, calls, failed }) => `${name}: ${calls}, ${failed} failed`);
    return { names, calls, stats: { ...store.stats }, liveBytes: store.liveBytes };
  }
}

test('commands in batches do the same as one by one', async (t) => {
  const batched = await Side.start('in batches');
  const single = await Side.start('one by one');
  t.onTestFinished(async () => {
    await Promise.all([batched.stop(), single.stop()]);
  });
  const loads = [batched, single].map(({ node }) => vi.spyOn(node.store, 'load'));

  const key = fc.constantFrom('a', 'b', 'c', 'k\r\n\x00\xff', 'long'.repeat(300));
  const value = fc.oneof(
    { weight: 2, arbitrary: fc.string({ unit: 'binary-ascii', maxLength: 80 }) },
    fc.constantFrom('x'.repeat(70_000), 'abc'.repeat(7_000)),
  );
  const duration = fc.constantFrom('1', '10', '999999999', '1000000000', '0', '01', '-1', '1.5', '1a', '');
  const options = fc.tuple(fc.constantFrom('EX', 'PX', 'ex', 'pX', 'XX', 'E\n'), duration);
  const usual = fc.oneof(
    { weight: 3, arbitrary: fc.tuple(fc.constantFrom('GET', 'get', 'gEt'), key) },
    { weight: 2, arbitrary: fc.tuple(fc.constantFrom('SET', 'set'), key, value) },
    { weight: 1, arbitrary: fc.tuple(fc.constantFrom('DEL', 'del'), key) },
    { weight: 2, arbitrary: fc.tuple(fc.constant('SET'), key, value, options).map((parts) => parts.flat()) },
  );
  // The order of KEYS depends on a random number of the node.
  const other = anyCommand(['0', '1']).filter(([name]) => name !== 'KEYS');
  const command = fc.oneof({ weight: 2, arbitrary: usual }, other);
  const batch = fc.record({
    commands: fc.array(command, { minLength: 1, maxLength: 40 }),
    cuts: fc.array(fc.nat(2000), { maxLength: 3 }).map((cuts) => cuts.sort((a, b) => a - b)),
    thenMs: passingMs(),
    isWatched: fc.boolean(),
  });

  fc.assert(
    fc.property(fc.array(batch, { maxLength: 10 }), (batches) => {
      for (const { commands, cuts, thenMs, isWatched } of batches) {
        const requests = encodeAll(...commands);
        if (isWatched) for (const { watcher } of [batched, single]) watcher.send(encode(['WATCH', 'a']));
        assert.equal(batched.client.send(requests, cuts), single.client.send(requests, cuts));
        const exec = encodeAll(['MULTI'], ['PING'], ['EXEC']);
        if (isWatched) assert.equal(batched.watcher.send(exec), single.watcher.send(exec));
        time.wallMs += thenMs;
      }
      assert.deepEqual(batched.traces, single.traces);
      verifyStore(batched.node.store);
    }),
    { numRuns: Number(process.env['RUNS'] ?? 100) },
  );
  // MGET loads entries, too.
  const reads = encode(['GET', 'a']).repeat(20);
  const loadsOfReads = [batched, single].map(({ client }, i) => {
    loads[i].mockClear();
    client.send(reads);
    return loads[i].mock.calls.length;
  });
  assert.ok(loadsOfReads[0] > 0, 'batches were used');
  assert.equal(loadsOfReads[1], 0);
});
