import assert from 'node:assert/strict';
import { test } from 'vitest';
import { ManualTime } from '../../../connection/fake-server.testkit.js';
import type { ClientAdapter } from './client-adapter.js';
import { ClientCaller } from './existing-client-caller.js';

test('a large reply extends the deadlines of other calls, unless they may be for another node', async () => {
  for (const isCluster of [false, true]) {
    const time = new ManualTime();
    const answers: ((reply: unknown) => void)[] = [];
    const send = () => ({ reply: new Promise((resolve) => answers.push(resolve)), withdraw: () => {} });
    const client = { library: 'ioredis', keyPrefix: '', isReady: true, isCluster, send };
    const caller = new ClientCaller(client as unknown as ClientAdapter, time);
    const [large, other] = ['a', 'b'].map((key) => caller.call(['GET', key], { deadlineMs: 200 }));
    answers[0](Buffer.alloc(4_000_000));
    await large;
    time.advance(300);
    answers[1](null);
    assert.equal(await other.catch((error) => error.code), isCluster ? 'DEADLINE' : null);
  }
});
