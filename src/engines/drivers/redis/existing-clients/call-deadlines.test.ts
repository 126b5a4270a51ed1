import assert from 'node:assert/strict';
import { test } from 'vitest';
import { ManualTime } from '../../../connection/fake-server.testkit.js';
import type { ClientAdapter } from './client-adapter.js';
import { ClientCaller } from './existing-client-caller.js';

function staged(isCluster: boolean) {
  const time = new ManualTime();
  const answers: ((reply: unknown) => void)[] = [];
  const send = () => ({ reply: new Promise((resolve) => answers.push(resolve)), withdraw: () => {} });
  const client = { library: 'ioredis', keyPrefix: '', isReady: true, isCluster, send };
  const caller = new ClientCaller(client as unknown as ClientAdapter, time);
  return { time, answers, caller };
}

test('a large reply extends the deadlines of other calls, unless they may be for another node', async () => {
  for (const isCluster of [false, true]) {
    const { time, answers, caller } = staged(isCluster);
    const [large, other] = ['a', 'b'].map((key) => caller.call(['GET', key], { deadlineMs: 200 }));
    answers[0](Buffer.alloc(4_000_000));
    await large;
    time.advance(300);
    answers[1](null);
    assert.equal(await other.catch((error) => error.code), isCluster ? 'DEADLINE' : null);
  }
});

test('the next command of a read gets more time if a long queue has used up its deadline', async () => {
  for (const queued of [10, 600]) {
    const { time, answers, caller } = staged(false);
    const reads = Array.from({ length: queued }, () => caller.call(['GET', 'k'], { deadlineMs: 200 }));
    time.advance(195);
    for (const answer of answers.splice(0)) answer(null);
    await Promise.all(reads);
    const next = caller.call(['GET', 'tag'], { deadlineMs: 5 });
    time.advance(60);
    answers[0](null);
    assert.equal(await next.catch((error) => error.code), queued === 10 ? 'DEADLINE' : null);
  }
});
