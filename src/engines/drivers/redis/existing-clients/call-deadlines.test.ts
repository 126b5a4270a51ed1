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

/** A client that refuses commands while it has `limit` of them, including the application's own. */
function limited(limit: number, refusal: string, maxInFlight?: number) {
  const time = new ManualTime();
  const state = { ofApplication: 0, refused: 0, sent: [] as string[] };
  const answers: (() => void)[] = [];
  const send = ([, key]: string[]) => {
    const reply = new Promise((resolve, reject) => {
      if (answers.length + state.ofApplication >= limit) {
        state.refused++;
        return reject(new Error(refusal));
      }
      state.sent.push(key);
      answers.push(() => resolve(key));
    });
    return { reply, withdraw: () => {} };
  };
  const client = { library: 'fake', keyPrefix: '', isReady: true, maxInFlight, send, replyOf: () => {} };
  const pass = async (ms: number) => {
    for (let passed = 0; passed < ms; passed += 10) {
      await new Promise((resolve) => setImmediate(resolve));
      time.advance(10);
    }
  };
  const open = () => {
    const caller = new ClientCaller(client as unknown as ClientAdapter, time);
    return (key: string) => caller.call(['GET', key], { deadlineMs: 200 }).catch((error) => error.code);
  };
  return { state, answers, pass, get: open(), getInOtherCache: open() };
}

for (const [refusal, maxInFlight] of [
  ['The queue is full', undefined],
  ['Reached maximum inflight requests- ClientError', undefined],
  ['The queue is full', 2],
] as const) {
  const limit = maxInFlight === undefined ? `says "${refusal}"` : 'has a known limit';
  test(`calls wait beyond their deadline for a client that ${limit}`, async () => {
    const { state, answers, pass, get } = limited(2, refusal, maxInFlight);
    const keys = [...'abcdefghij'];
    const replies = Promise.all(keys.map(get));
    for (let round = 0; round < keys.length; round++) {
      await pass(150);
      for (const answer of answers.splice(0)) answer();
    }
    assert.deepEqual(await replies, keys);
    assert.equal(state.refused === 0, maxInFlight !== undefined);
  });
}

test('a call gets the room that the application frees, but is never sent after it has failed', async () => {
  const { state, answers, pass, get } = limited(1, 'The queue is full');
  state.ofApplication = 1;
  const failed = get('failed');
  await pass(300);
  assert.match(await failed, /OVERLOADED|DEADLINE/);
  const answered = get('answered');
  await pass(50);
  state.ofApplication = 0;
  await pass(50);
  answers[0]();
  assert.deepEqual([await answered, state.sent], ['answered', ['answered']]);
});

test('a call that the client refuses keeps its place among the waiting ones', async () => {
  const { state, answers, pass, get } = limited(10, 'The queue is full');
  const keys = Array.from({ length: 200 }, (_, i) => String(i));
  const replies = Promise.all(keys.map(get));
  for (let round = 0; round < 100; round++) {
    await pass(50);
    for (const answer of answers.splice(0)) answer();
  }
  await replies;
  assert.ok(state.refused > keys.length, 'some calls have been refused after they had waited');
  assert.deepEqual(state.sent, keys);
});

test('the burst of one cache leaves room for another cache on the same client', async () => {
  const { answers, pass, get, getInOtherCache } = limited(10, 'The queue is full');
  const keys = Array.from({ length: 200 }, (_, i) => String(i));
  const replies = Promise.all([...keys.map(get), getInOtherCache('other')]);
  for (let round = 0; round < 100; round++) {
    await pass(20);
    for (const answer of answers.splice(0)) answer();
  }
  assert.deepEqual(await replies, [...keys, 'other']);
});

test('a server of a cluster that hangs and is full does not hold up the calls for another one', async () => {
  const time = new ManualTime();
  let stuck = 0;
  const answer = ([, key]: string[]) => {
    if (key === 'healthy') return Promise.resolve(1);
    return stuck++ < 4 ? new Promise(() => {}) : Promise.reject(new Error('The queue is full'));
  };
  const send = (args: string[]) => ({ reply: answer(args), withdraw: () => {} });
  const client = { library: 'fake', keyPrefix: '', isReady: true, isCluster: true, send, replyOf: () => {} };
  const caller = new ClientCaller(client as unknown as ClientAdapter, time, undefined, (key) => key.length);
  const get = (key: string) => caller.call(['GET', key], { deadlineMs: 200 }).catch((error) => error.code);
  const hung = Promise.all(Array.from({ length: 10 }, () => get('hung')));
  for (let ms = 0; ms < 300; ms += 10) {
    await new Promise((resolve) => setImmediate(resolve));
    assert.equal(await Promise.race([get('healthy'), new Promise((resolve) => setImmediate(resolve))]), 1);
    time.advance(10);
  }
  for (const code of await hung) assert.match(code, /DEADLINE|OVERLOADED/);
});
