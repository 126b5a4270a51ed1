/** Calls that are in flight while the primary `p` hands its shard over to the replica `r`, or loses its write lease. */
import assert from 'node:assert/strict';
import { test } from 'vitest';
import { eventually } from '../../engines/connection/fake-server.testkit.js';
import { returnAnswer } from '../../engines/drivers/engine.js';
import type { ReplyFailure } from '../../engines/errors/errors.js';
import { array, learn, withPrimary } from '../../engines/routing/cluster/fake-cluster.testkit.js';
import type { Cache } from '../cache.js';
import { KEY, lateOutcome, outcome, withCache, withCluster } from './cluster-stage.testkit.js';

const ONE = ':1\r\n';
const DOWN = '-CLUSTERDOWN this node has lost its write lease\r\n';
const UNCERTAIN = '-UNCERTAIN it may or may not last\r\n';
const HIT = array('hit', '"v"', 1_000, 0);

/** Reduces the commands that a node has received to their names, and the option IFSAME. */
function namesOf(commands: readonly string[]): string[] {
  return commands.map((command) => command.replace(/ .*?( IFSAME)?$/, '$1'));
}

function failedWritesOf(cache: Cache): string[] {
  const failures: string[] = [];
  cache.on('cacheError', ({ operation, error }) => {
    if (operation === 'put') failures.push((error as ReplyFailure).replyCode);
  });
  return failures;
}

// With reads: 'any', about half of the reads begin at the replica, and have to return to it.
for (const reads of ['primary', 'any'] as const) {
  test(`with reads: '${reads}', a read that fails on the old primary is answered by the new one`, async () => {
    await withCluster(
      async (stage) => {
        const { cluster, engine, p, r } = stage;
        // After this read, the client is connected to the replica too, and receives its topology.
        p.answer = () => DOWN;
        r.answer = () => array('miss', 3);
        await lateOutcome(stage, stage.read());

        p.answer = () => undefined;
        p.asked.length = 0;
        const answers = Array.from({ length: 20 }, () =>
          outcome(engine.read(KEY, 'lease', 60_000, returnAnswer)),
        );
        await eventually(() => p.asked.length === answers.length, 'all reads have reached the primary');
        p.hangs = true;
        r.answer = () => HIT;
        r.asked.length = 0;
        learn(withPrimary(cluster.first(), 1), r);
        await stage.passes(() => engine.cluster.stats()?.version === 2, 'the client knows the topology');
        assert.deepEqual(r.asked, [], 'the reads are still waiting for the old primary');
        p.drop();
        assert.deepEqual(
          new Set((await Promise.all(answers)).map(({ value }) => value?.value)),
          new Set(['v']),
        );
      },
      { reads },
    );
  });
}

test('a set that gets UNCERTAIN keeps its value if the new primary has it', async () => {
  await withCluster(async (stage) => {
    await withCache(stage, {}, async (cache) => {
      const { p, r } = stage;
      const failures = failedWritesOf(cache);
      const replies = [UNCERTAIN, DOWN, UNCERTAIN];
      p.answer = () => {
        if (replies.length === 1) learn(withPrimary(stage.cluster.first(), 1), p, r);
        return replies.shift() ?? DOWN;
      };
      r.answer = () => ONE;
      assert.deepEqual(await lateOutcome(stage, cache.set(KEY, 'v')), { value: undefined });
      assert.deepEqual(new Set(namesOf(p.asked.slice(1))), new Set(['LEASE.FILL IFSAME']));
      assert.deepEqual(namesOf(r.asked), ['LEASE.FILL IFSAME']);
      assert.deepEqual(failures, []);
    });
  });
});

for (const [situation, reply] of [
  ['the key no longer has its value', ':0\r\n'],
  ['the node is too old for a conditional retry', '-ERR syntax error\r\n'],
  ['no primary confirms it before the deadline', DOWN],
]) {
  test(`a set that gets UNCERTAIN deletes the key and reports that if ${situation}`, async () => {
    await withCluster(async (stage) => {
      await withCache(stage, { deadline: '1s' }, async (cache) => {
        const { p } = stage;
        const failures = failedWritesOf(cache);
        p.answer = (words) => (words[0] === 'UNLINK' ? ONE : words.includes('IFSAME') ? reply : UNCERTAIN);
        assert.deepEqual(await lateOutcome(stage, cache.set(KEY, 'v')), { value: undefined });
        const names = namesOf(p.asked);
        assert.deepEqual([names.shift(), names.pop()], ['LEASE.FILL', 'UNLINK']);
        assert.deepEqual(new Set(names), new Set(['LEASE.FILL IFSAME']));
        assert.deepEqual(failures, ['UNCERTAIN']);
      });
    });
  });
}

for (const [situation, lastPush, commands, expectedFailures] of [
  [
    'goes to the new primary if the old one has not executed it',
    '>1\r\n$7\r\nclosing\r\n',
    ['LEASE.FILL'],
    0,
  ],
  ['becomes a delete if the old primary may have executed it', '', ['UNLINK'], 1],
] as const) {
  test(`a set whose connection closes after a hand-over ${situation}`, async () => {
    await withCluster(async (stage) => {
      await withCache(stage, {}, async (cache) => {
        const { p, r } = stage;
        const failures = failedWritesOf(cache);
        p.answer = () => {
          r.topology = withPrimary(stage.cluster.first(), 1);
          p.shutDown(r.topology, lastPush);
          return undefined;
        };
        r.answer = () => ONE;
        assert.deepEqual(await lateOutcome(stage, cache.set(KEY, 'v')), { value: undefined });
        assert.deepEqual(namesOf(r.asked), commands);
        assert.equal(failures.length, expectedFailures);
      });
    });
  });
}

test('a set follows a redirection that a busy client reads after the deadline', async () => {
  await withCluster(async (stage) => {
    await withCache(stage, { deadline: '200ms' }, async (cache) => {
      const { p, r, time } = stage;
      const failures = failedWritesOf(cache);
      p.answer = () => {
        time.holdUp(300);
        return `-MOVED 1 127.0.0.1:${r.port}\r\n`;
      };
      r.answer = () => ONE;
      assert.deepEqual(await lateOutcome(stage, cache.set(KEY, 'v')), { value: undefined });
      assert.deepEqual([namesOf(r.asked), failures], [['LEASE.FILL'], []]);
    });
  });
});

test('a read that waits for a delete does not return the old value if the delete gets UNCERTAIN', async () => {
  await withCluster(async (stage) => {
    await withCache(stage, {}, async (cache) => {
      const deletes = [UNCERTAIN];
      stage.p.answer = ([command]) => (command === 'UNLINK' ? (deletes.shift() ?? ONE) : HIT);
      const deleted = cache.delete(KEY);
      assert.deepEqual(await outcome(cache.get(KEY)), { value: undefined });
      assert.equal((await lateOutcome(stage, deleted)).error, undefined);
    });
  });
});

test('the retry of a delete that got UNCERTAIN does not silently undo a later write', async () => {
  await withCluster(async (stage) => {
    await withCache(stage, {}, async (cache) => {
      const replies = [UNCERTAIN];
      stage.p.answer = () => replies.shift() ?? ONE;
      const [deleted, counted] = [cache.delete(KEY), outcome(cache.increment(KEY))];
      await lateOutcome(stage, deleted);
      assert.match((await counted).error?.message ?? 'no error', /not sent, because an earlier write/);
      assert.deepEqual(namesOf(stage.p.asked), ['UNLINK', 'UNLINK']);
    });
  });
});

test('a write that waits behind a failed retry of a delete is not silently undone by the next retry', async () => {
  await withCluster(async (stage) => {
    await withCache(stage, {}, async (cache) => {
      let counted: ReturnType<typeof outcome> | undefined;
      stage.p.answer = () => {
        if (stage.p.asked.length === 2) counted = outcome(cache.increment(KEY));
        return stage.p.asked.length <= 2 ? UNCERTAIN : ONE;
      };
      await lateOutcome(stage, cache.delete(KEY));
      assert.match((await counted)?.error?.message ?? 'no error', /not sent, because an earlier write/);
      assert.deepEqual(namesOf(stage.p.asked), ['UNLINK', 'UNLINK', 'UNLINK']);
    });
  });
});
