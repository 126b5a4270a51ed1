import assert from 'node:assert/strict';
import { test } from 'vitest';
import { ManualTime } from '../../../connection/fake-server.testkit.js';
import { ClientError } from '../../../errors/errors.js';
import { ClientCaller } from './existing-client-caller.js';
import { FakeClient } from './fake-client.testkit.js';

const COMMAND = ['EVALSHA', 'hash', 1, 'key'];

test('a call that timed out or failed is withdrawn from the client', async () => {
  const client = new FakeClient(() => undefined);
  const time = new ManualTime();
  const caller = new ClientCaller(client, time);
  const late = assert.rejects(caller.call(COMMAND, { deadlineMs: 100 }), {
    code: 'DEADLINE',
    mayHaveRun: true,
    message: /The fake client received no reply to EVALSHA within the 100 ms/,
  });
  const failed = assert.rejects(caller.call(COMMAND, { deadlineMs: 1_000 }), { code: 'CONNECTION_LOST' });
  const answered = caller.call(COMMAND, { deadlineMs: 1_000 });
  const ended = assert.rejects(caller.call(COMMAND, { deadlineMs: 1_000 }), { code: 'CLOSED' });
  const [first, second, third, fourth] = client.waiting;
  time.advance(150);
  await late;
  assert.deepEqual(
    client.waiting.map(({ isWithdrawn }) => isWithdrawn),
    [true, false, false, false],
  );
  first.resolve('too late');
  second.reject(new Error('Socket closed unexpectedly'));
  await failed;
  assert.ok(second.isWithdrawn);
  third.resolve(Buffer.from('in time'));
  assert.deepEqual(await answered, new Uint8Array(Buffer.from('in time')));
  caller.close();
  await ended;
  assert.deepEqual([third.isWithdrawn, fourth.isWithdrawn], [false, true]);
  await assert.rejects(caller.call(COMMAND), { code: 'CLOSED' });
  assert.equal(client.waiting.length, 4);
});

test('calls are rejected while the client is not ready, and calls in flight are rejected when it disconnects', async () => {
  const client = new FakeClient(() => undefined);
  const time = new ManualTime();
  const caller = new ClientCaller(client, time);
  const told: (string | undefined)[] = [];
  caller.listen((problem) => told.push(problem?.code));
  await Promise.resolve();
  assert.deepEqual(told, [undefined]);
  const under = assert.rejects(caller.call(COMMAND), { code: 'CONNECTION_LOST', mayHaveRun: true });
  client.isReady = false;
  await assert.rejects(caller.call(COMMAND), { code: 'NOT_CONNECTED', retryable: true, mayHaveRun: false });
  await under;
  assert.ok(client.waiting[0].isWithdrawn);
  client.isReady = true;
  time.advance(20);
  assert.deepEqual(told, [undefined, 'NOT_CONNECTED', undefined]);
  caller.close();
});

test('the failed callback handles the errors of a call, but not a rejected promise that take returns', async () => {
  const client = new FakeClient(({ args }) => (args[1] === 'late' ? undefined : 1));
  const time = new ManualTime();
  const caller = new ClientCaller(client, time);
  const failed = (error: unknown): string => (error as ClientError).code;
  const late = caller.call(['GET', 'late'], { deadlineMs: 100, failed });
  time.advance(150);
  assert.equal(await late, 'DEADLINE');
  const take = (): unknown => Promise.reject(new Error('later'));
  await assert.rejects(caller.call(['GET', 'k'], { take, failed }), /later/);
  client.isReady = false;
  assert.equal(await caller.call(['GET', 'k'], { failed }), 'NOT_CONNECTED');
  caller.close();
});

const problems: [text: string, code: string, retryable: boolean, mayHaveRun: boolean][] = [
  ['NOSCRIPT No matching script', 'REPLY', false, false],
  ['READONLY You cannot write against a read only replica.', 'REPLY', true, false],
  ['CLUSTERDOWN The cluster is down', 'REPLY', true, false],
  ['WRONGTYPE Operation against a key', 'REPLY', false, true],
  ["Stream isn't writeable and enableOfflineQueue options is false", 'NOT_CONNECTED', true, false],
  ['The client is closed', 'NOT_CONNECTED', true, false],
  ['Command timed out', 'DEADLINE', true, true],
  ['Connection is closed.', 'CONNECTION_LOST', true, true],
];
for (const [text, code, retryable, mayHaveRun] of problems) {
  test(`the error of a client becomes ${code}: ${text}`, async () => {
    const client = new FakeClient(() => undefined);
    const caller = new ClientCaller(client, new ManualTime());
    const call = caller.call(COMMAND);
    client.waiting[0].reject(new Error(text));
    await assert.rejects(call, (error) => {
      assert.ok(error instanceof ClientError);
      assert.deepEqual([error.code, error.retryable, error.mayHaveRun], [code, retryable, mayHaveRun]);
      assert.ok(error.message.includes(text));
      return true;
    });
  });
}

test('a standalone client that is connected to a cluster node gets an error that explains this', async () => {
  const answer = (): never => {
    throw new Error('MOVED 9899 127.0.0.1:7002');
  };
  await assert.rejects(new ClientCaller(new FakeClient(answer), new ManualTime()).call(COMMAND), {
    code: 'UNSUPPORTED_SERVER',
    message: /Pass a cluster client, or the URL of a node\.$/,
  });
});

test('a call is retryable if a cluster client has given up on its redirections', async () => {
  for (const reply of ['MOVED 9899 127.0.0.1:7002', 'ASK 9899 127.0.0.1:7002']) {
    const client = new FakeClient(() => undefined, { isCluster: true });
    const call = new ClientCaller(client, new ManualTime()).call(COMMAND);
    client.waiting[0].reject(new Error(reply));
    await assert.rejects(call, { retryable: true, mayHaveRun: true, message: new RegExp(reply) });
  }
});
