import assert from 'node:assert/strict';
import { setImmediate as turn } from 'node:timers/promises';
import { test } from 'vitest';
import { HostLookups } from './host-lookups.js';

/** A name server that answers when the test says so. */
function setUp(isAnswered = (host: string) => !host.startsWith('dead')) {
  const running = new Map<string, (outcome: string | Error) => void>();
  const timers = new Set<{ atMs: number; run: () => void }>();
  let nowMs = 0;
  const lookups = new HostLookups({
    lookUp: (host) =>
      new Promise((resolve, reject) => {
        assert.ok(!running.has(host), 'a name has one lookup at a time');
        running.set(host, (address) =>
          typeof address === 'string' ? resolve([{ address, family: 4 }]) : reject(address),
        );
      }),
    isAnswered: async (host) => isAnswered(host),
    now: () => nowMs,
    later(run, ms) {
      const timer = { atMs: nowMs + ms, run };
      timers.add(timer);
      return () => void timers.delete(timer);
    },
  });
  return {
    running: () => [...running.keys()],
    ask(host: string) {
      const controller = new AbortController();
      const call = { result: 'pending', giveUp: () => controller.abort() };
      lookups.lookUp(host, controller.signal).then(
        ([{ address }]) => (call.result = address),
        (error) => (call.result = error.code),
      );
      return call;
    },
    async pass(ms: number) {
      await turn();
      nowMs += ms;
      for (const timer of [...timers]) if (timer.atMs <= nowMs && timers.delete(timer)) timer.run();
      await turn();
    },
    async answer(host: string, outcome: string | Error) {
      await turn();
      const settle = running.get(host) ?? assert.fail(`${host} is not being looked up`);
      running.delete(host);
      settle(outcome);
      await turn();
    },
  };
}

const failure = (code: string) => Object.assign(new Error(code), { code });

test('names without an answer take one of the two places, however often they are asked for', async () => {
  const dns = setUp();
  for (let attempt = 0; attempt < 5; attempt++) {
    const calls = [dns.ask('dead-1'), dns.ask('dead-2')];
    await dns.pass(2_000);
    for (const call of calls) call.giveUp();
    assert.deepEqual(dns.running(), ['dead-1']);
  }
  await dns.answer('dead-1', failure('EAI_AGAIN'));
  assert.deepEqual(dns.running(), [], 'nobody waits for the second name');
  dns.ask('dead-1');
  dns.ask('dead-2');
  await dns.pass(0);
  assert.deepEqual(dns.running(), ['dead-2'], 'the names take turns');
});

test('a name that the server answers overtakes one that it does not', async () => {
  const dns = setUp();
  dns.ask('dead');
  const call = dns.ask('alive');
  await dns.pass(200);
  await dns.answer('alive', '10.0.0.1');
  assert.deepEqual([call.result, dns.running()], ['10.0.0.1', ['dead']]);
});

test('an answer that comes after its caller has given up serves the next one, until it is old or denied', async () => {
  const dns = setUp(() => false);
  const first = dns.ask('slow');
  await dns.pass(2_000);
  first.giveUp();
  await dns.answer('slow', '10.0.0.1');
  const resultAfterWait = async (): Promise<string> => {
    const call = dns.ask('slow');
    await dns.pass(200);
    return call.result;
  };
  assert.equal(await resultAfterWait(), '10.0.0.1');
  await dns.pass(300_000);
  assert.equal(await resultAfterWait(), 'pending');
  await dns.answer('slow', '10.0.0.2');
  assert.equal(await resultAfterWait(), '10.0.0.2');
  await dns.answer('slow', failure('ENOTFOUND'));
  assert.equal(await resultAfterWait(), 'pending');
});

test('a quick lookup is never replaced by an earlier answer', async () => {
  const dns = setUp();
  for (const address of ['10.0.0.1', '10.0.0.2']) {
    const call = dns.ask('moving');
    await dns.answer('moving', address);
    assert.equal(call.result, address);
  }
});
