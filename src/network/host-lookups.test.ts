import assert from 'node:assert/strict';
import { setImmediate as turn } from 'node:timers/promises';
import { test } from 'vitest';
import { HostLookups } from './host-lookups.js';

/** A name server that answers when the test says so. */
function setUp() {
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
    lookUpOutside: async (host) => (host === 'alive' ? [{ address: '10.0.0.1', family: 4 }] : []),
    now: () => nowMs,
    later(run, ms) {
      const timer = { atMs: nowMs + ms, run };
      timers.add(timer);
      return () => void timers.delete(timer);
    },
  });
  return {
    running: () => [...running.keys()],
    ask(host: string, maxAgeMs?: number) {
      const controller = new AbortController();
      const call = { result: 'pending', giveUp: () => controller.abort() };
      lookups.lookUp(host, controller.signal, maxAgeMs).then(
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

test('a name that waits behind one without an answer is looked up outside of the process', async () => {
  const dns = setUp();
  dns.ask('dead');
  const call = dns.ask('alive');
  await dns.pass(200);
  assert.deepEqual([call.result, dns.running()], ['10.0.0.1', ['dead']]);
});

test('an answer that comes after its caller has given up serves the next attempt, but no later one', async () => {
  const dns = setUp();
  const first = dns.ask('slow');
  await dns.pass(2_000);
  first.giveUp();
  await dns.answer('slow', '10.0.0.1');
  const next = dns.ask('slow');
  await dns.pass(200);
  assert.equal(next.result, '10.0.0.1');
  await dns.pass(5_000);
  const later = dns.ask('slow');
  await dns.pass(200);
  assert.equal(later.result, 'pending');
});

test('only a caller that asks for it gets an earlier answer while DNS is slow, until the name is denied', async () => {
  const dns = setUp();
  dns.ask('node');
  await dns.answer('node', '10.0.0.1');
  const calls = [dns.ask('node'), dns.ask('node', 60_000)];
  await dns.pass(200);
  assert.deepEqual(
    calls.map(({ result }) => result),
    ['pending', '10.0.0.1'],
  );
  await dns.answer('node', failure('ENOTFOUND'));
  const denied = dns.ask('node', 60_000);
  await dns.pass(200);
  assert.equal(denied.result, 'pending');
});

test('a quick lookup is never replaced by an earlier answer', async () => {
  const dns = setUp();
  for (const address of ['10.0.0.1', '10.0.0.2']) {
    const call = dns.ask('moving');
    await dns.answer('moving', address);
    assert.equal(call.result, address);
  }
});
