/** Tests scripts on a node whose process is paused, or has little address space, and compares their cost with Redis. */
import assert from 'node:assert/strict';
import { setTimeout as sleep } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { type TestContext, test } from 'vitest';
import { RawConnection } from '../harness/connection.js';
import { eventually } from '../harness/eventually.js';
import { missing, start, startRedis, type TestServer } from '../harness/servers.js';
import { skipFor } from '../harness/skip.js';

const PRLIMIT = 'prlimit';
const LIMITED = [PRLIMIT, `--as=${6 * 2 ** 30}`];
const needed = skipFor(missing(PRLIMIT, 'util-linux'));
const program = fileURLToPath(new URL('../../../bin/nuthatch.mjs', import.meta.url));

async function startWith(t: TestContext, ...prefix: string[]): Promise<[TestServer, RawConnection]> {
  const command = [...prefix, process.execPath, program, 'start', '--max-memory', '16mb'];
  const node = await start('nuthatch', (port) => [...command, '--port', String(port)]);
  t.onTestFinished(() => node.stop());
  await eventually(() => node.output.includes('ready on'), 'the node has started');
  return [node, await RawConnection.open(node.port)];
}

test('a script is not stopped because its process is', async (t) => {
  const [node, client] = await startWith(t);
  await client.call('CONFIG', 'SET', 'script-time-limit', '400');
  const pid = Number(/process_id:(\d+)/.exec(String(await client.call('INFO', 'server')))?.[1]);
  const script = `
    local function now() local time = redis.call('TIME') return time[1] + time[2] / 1e6 end
    local pauses, last = 0, now()
    for i = 1, 1e9 do
      local time = now()
      if time - last > 0.4 then pauses = pauses + 1 end
      if pauses == 2 then return 'done' end
      last = time
    end`;
  await client.call('SCRIPT', 'LOAD', script);
  let reply: unknown;
  void client.call('EVAL', script, '0').then((result) => (reply = result));
  while (reply === undefined) {
    process.kill(pid, 'SIGSTOP');
    await sleep(450);
    process.kill(pid, 'SIGCONT');
    await sleep(10);
  }
  assert.equal(String(reply), 'done', node.output);
});

test('without enough address space, scripts get the remedy, and the node goes on', needed, async (t) => {
  const [node, client] = await startWith(t, ...LIMITED);
  for (let i = 0; i < 3; i++)
    assert.match(
      JSON.stringify(await client.call('EVAL', 'return 1', '0')),
      /10 GB of address space.*ulimit -v/,
    );
  assert.equal(await client.call('SET', 'key', 'value'), 'OK');
  await node.stop();
  assert.equal(node.output.match(/cannot run scripts/g)?.length, 1, 'the engine is tried only once');
});

test('scripts run under that limit with the option that the error names', needed, async (t) => {
  const [, client] = await startWith(t, ...LIMITED, 'env', 'NODE_OPTIONS=--disable-wasm-trap-handler');
  assert.equal(await client.call('EVAL', "return 'done'", '0'), 'done');
});

test(
  'cjson takes only a few times the CPU time of Redis, whatever the text contains',
  skipFor(missing('redis-server')),
  async (t) => {
    const redis = await startRedis();
    assert.ok(redis);
    t.onTestFinished(() => redis.stop());
    // The counters of a coverage run would slow down only our side.
    const [, ours] = await startWith(t, 'env', '-u', 'NODE_V8_COVERAGE');
    const theirs = await RawConnection.open(redis.port);
    const items = {
      records: '{"id":17,"name":"name 17","tags":["a","b"],"price":25.5}',
      'escaped letters': `"${'\\u043f\\u0440\\u0438 '.repeat(10)}\\ud83d\\ude00"`,
      'escaped slashes': '"https:\\/\\/example.com\\/products\\/shoes\\/images\\/large\\/photo-17.jpg"',
    };
    for (const [name, item] of Object.entries(items)) {
      const json = `[${Array(1000).fill(item).join()}]`;
      const ratio = (await jsonCost(ours, json)) / (await jsonCost(theirs, json));
      assert.ok(ratio < 8, `${name}: ${ratio.toFixed(1)} times the CPU time`);
    }
  },
);

/** Returns the lowest CPU time of several runs, which leaves out the compiler's work. */
async function jsonCost(client: RawConnection, json: string): Promise<number> {
  const script = "for i = 1, 20 do cjson.encode(cjson.decode(ARGV[1])) end return 'done'";
  const cpuSeconds = async (): Promise<number> => {
    const fields = String(await client.call('INFO', 'cpu')).matchAll(/^used_cpu_(?:sys|user):([\d.]+)/gm);
    return [...fields].reduce((sum, [, seconds]) => sum + Number(seconds), 0);
  };
  let lowest = Number.POSITIVE_INFINITY;
  for (let run = 0; run < 8; run++) {
    const before = await cpuSeconds();
    assert.equal(await client.call('EVAL', script, '0', json), 'done');
    lowest = Math.min(lowest, (await cpuSeconds()) - before);
  }
  return lowest;
}
