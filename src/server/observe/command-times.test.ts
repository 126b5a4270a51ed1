import assert from 'node:assert/strict';
import { test } from 'vitest';
import { type TestClient, type TestNode, withNode } from '../test-client.testkit.js';

/** A clock that advances by `stepMs` whenever it is read, so that each command seems to take that long. */
function steppingClock(stepMs: number) {
  const clock = {
    now: 1000,
    stepMs,
    wallMs: () => 1_800_000_000_000,
    monotonicMs: () => (clock.now += clock.stepMs),
  };
  return clock;
}

/** `calls`, `usec`, `usec_per_call`, `rejected_calls` and `failed_calls` of a command; undefined: it is not listed. */
async function statsOf(client: TestClient, name: string): Promise<readonly number[] | undefined> {
  const text = String(await client.ask('INFO', 'commandstats'));
  const line = text.split('\r\n').find((one) => one.startsWith(`cmdstat_${name}:`));
  return line
    ?.split(/[=,]/)
    .filter((_, i) => i % 2 === 1)
    .map(Number);
}

async function repeat(client: TestClient, times: number, ...words: readonly string[]): Promise<void> {
  for (let i = 0; i < times; i++) client.send(...words);
  for (let i = 0; i < times; i++) await client.expect('$-1\r\n');
}

function commandNamed(node: TestNode, name: string) {
  const command = node.inside.commands.list.find((one) => one.name === name);
  assert.ok(command);
  return command;
}

test('INFO commandstats extrapolates the times of sampled calls', async () => {
  await withNode({ clock: steppingClock(0.002) }, async (node) => {
    const client = await node.connect();
    await repeat(client, 1, 'GET', 'k');
    assert.deepEqual(await statsOf(client, 'get'), [1, 2, 2, 0, 0]);
    await repeat(client, 4999, 'GET', 'k');
    assert.deepEqual(await statsOf(client, 'get'), [5000, 10_000, 2, 0, 0]);
    const samples = commandNamed(node, 'get').samples;
    assert.ok(samples >= 128 && samples < 1000, `${samples} of 5000 calls were timed`);
    const percentiles = String(await client.ask('INFO', 'latencystats'));
    assert.match(percentiles, /\r\nlatency_percentiles_usec_get:p50=2\.007,p99=2\.007,p99\.9=2\.007\r\n/);
    client.send('LATENCY', 'HISTOGRAM', 'GET');
    await client.expect(
      '*2\r\n$3\r\nget\r\n*4\r\n$5\r\ncalls\r\n:5000\r\n$14\r\nhistogram_usec\r\n*2\r\n:2\r\n:5000\r\n',
    );
  });
});

test('a pause within one measured call counts once, not for the calls that were not measured', async () => {
  const clock = steppingClock(0.002);
  await withNode({ clock }, async (node) => {
    const client = await node.connect();
    await repeat(client, 2000, 'GET', 'k');
    const get = commandNamed(node, 'get');
    clock.stepMs = 5;
    get.nextSample = 0;
    await repeat(client, 1, 'GET', 'k');
    clock.stepMs = 0.002;
    await repeat(client, 2000, 'GET', 'k');
    assert.deepEqual(await statsOf(client, 'get'), [4001, 13_000, 3.25, 0, 0]);
  });
});

test('a command with many keys is always timed', async () => {
  await withNode({ clock: steppingClock(20) }, async (node) => {
    const client = await node.connect();
    const names = ['del', 'exists', 'mget', 'touch', 'unlink'];
    for (const name of names) {
      commandNamed(node, name).nextSample = 1000;
      await client.ask(name, ...Array.from({ length: 200 }, () => 'k'));
    }
    const entries = (await client.ask('SLOWLOG', 'GET', '-1')) as [number, number, number, string[]][];
    assert.deepEqual(entries.map(([, , , [name]]) => name).reverse(), names);
  });
});

test('INFO commandstats counts failed and rejected calls as Redis does', async () => {
  await withNode({}, async (node) => {
    const client = await node.connect();
    await client.exchange('SET k v', '+OK\r\n');
    await client.ask('INCR', 'k');
    await client.ask('INCR');
    await client.ask('CONFIG', 'NOSUCH');
    const [calls, , , rejected, failed] = (await statsOf(client, 'incr')) ?? [];
    assert.deepEqual([calls, rejected, failed], [1, 1, 1]);
    assert.equal(await statsOf(client, 'config'), undefined);
    await client.exchange('LATENCY RESET', ':0\r\n');
    assert.ok(await statsOf(client, 'incr'), 'LATENCY RESET does not reset the statistics of commands');
    await client.exchange('CONFIG RESETSTAT', '+OK\r\n');
    assert.equal(await statsOf(client, 'incr'), undefined);
    assert.equal((await statsOf(client, 'config|resetstat'))?.[0], 1);
    const known = (await client.ask('LATENCY', 'HISTOGRAM', 'CONFIG')) as unknown[];
    assert.equal(known[0], 'config|resetstat');
    assert.equal(known.length, 2);
  });
});
