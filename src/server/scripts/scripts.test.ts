/** The limits and the sandbox of scripts. test/differential/scripts/lua.txt compares everything else with Redis. */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { describe, test } from 'vitest';
import { ReplyError } from '../../resp/index.js';
import { withAclFile } from '../acl/acl.testkit.js';
import type { NodeOptions } from '../config/options.js';
import { eventually, resp3, type TestClient, type TestNode, withNode } from '../test-client.testkit.js';
import { sha1 } from './redis-library.js';

const MIB = 2 ** 20;

/** Returns the reply, or the text of the error. */
async function run(client: TestClient, script: string): Promise<unknown> {
  const reply = await client.ask('EVAL', script, '0');
  return reply instanceof ReplyError ? reply.text : reply;
}

function withClient(
  options: NodeOptions,
  body: (client: TestClient, node: TestNode) => Promise<void>,
): Promise<void> {
  return withNode({ scriptTimeLimitMs: 100_000, ...options }, async (node) =>
    body(await node.connect(), node),
  );
}

/** Each reading of this clock takes a millisecond, so a script is stopped after a fixed amount of work. */
function countingTime(): NodeOptions {
  let nowMs = 0;
  return { scriptTimeLimitMs: 50, clock: { wallMs: () => 1_700_000_000_000, monotonicMs: () => nowMs++ } };
}

async function assertStopped(client: TestClient, code: string, reason: RegExp): Promise<void> {
  const script = `redis.call('SET', 'before', 1) return select(2, pcall(function() ${code} end))`;
  assert.match(
    String(await run(client, script)),
    new RegExp(`^ERR The script was stopped, because ${reason.source}`),
    code,
  );
  assert.equal(await run(client, "return redis.call('GETDEL', 'before')"), '1', code);
}

describe('a script that exceeds a limit is stopped despite pcall, keeps its writes, and does not affect the next one', () => {
  test('time', () =>
    withClient(countingTime(), async (client) => {
      const slow = [
        'while true do end',
        'while true do coroutine.resume(coroutine.create(function() while true do end end)) end',
        'xpcall(error, function() while true do end end)',
        "return (('a'):rep(60)):find(('a*'):rep(30) .. 'b')",
        "return (''):rep(2^31 - 1)",
        "local s = ('x'):rep(1000) while true do s:sub(2) end",
        'table.insert({}, -2^31 + 1, 1)',
        "while true do redis.call('PING') end",
        'local t = {} for i = 1, 60 do t = {t, t} end return cjson.encode(t)',
        'local t = {} for i = 1, 60 do t = {t, t} end return t',
      ];
      for (const code of slow)
        await assertStopped(client, code, /it ran for more than 50 ms.*script-time-limit/);
      assert.match(
        String(await client.ask('INFO', 'stats')),
        new RegExp(`stopped_scripts:${slow.length}\\r`),
      );
    }));

  test('the limits grow with the largest collection that a script reads, but only for that script', () =>
    withClient(
      { ...countingTime(), scriptMaxMemoryBytes: 16 * MIB, maxMemoryBytes: 128 * MIB },
      async (client) => {
        for (let from = 0; from < 300_000; from += 50_000)
          await client.ask(
            'SADD',
            'tag',
            ...Array.from({ length: 50_000 }, (_, i) => `${from + i}`.padEnd(60)),
          );
        const invalidate = `
        local keys = redis.call('SMEMBERS', 'tag')
        for i = 1, #keys, 5000 do redis.call('DEL', unpack(keys, i, i + 4999)) end
        return #keys`;
        assert.equal(await run(client, invalidate), 300_000);
        await assertStopped(
          client,
          "redis.call('SPOP', 'tag') while true do end",
          /it ran for more than 6050 ms/,
        );
        await assertStopped(
          client,
          "redis.call('SCARD', 'tag') while true do end",
          /it ran for more than 50 ms/,
        );
      },
    ));

  test('memory, the size of the reply and its nesting', () =>
    withClient({ scriptMaxMemoryBytes: 16 * MIB }, async (client) => {
      const many = "local s, t = 'x', {} for i = 1, 20 do s = s .. s end for i = 1, 20 do t[i] = s end";
      await assertStopped(
        client,
        "local s = 'x' while true do s = s .. s end",
        /its memory exceeded 16.*script-max-memory/,
      );
      await assertStopped(client, `${many} cjson.encode(t)`, /its memory exceeded/);
      await assertStopped(
        client,
        `${many} redis.call('MSET', unpack(t))`,
        /the arguments of a command exceeded/,
      );
      const sameKey = "local t = {} for i = 1, 100 do t[i] = 'k' end redis.call('SETRANGE', 'k', 1e6, 'x')";
      await assertStopped(
        client,
        `${sameKey} redis.call('MGET', unpack(t))`,
        /the reply of a command exceeded/,
      );
      await assertStopped(client, `${many} return t`, /its reply exceeded/);
      await assertStopped(client, 'local t = {} t[1] = t return t', /its reply is nested more than 1000/);
      await assertStopped(
        client,
        "return (('a'):rep(2e5)):find(('a?'):rep(2e5))",
        /it exhausted the interpreter/,
      );
    }));
});

test('the text that cjson.decode reads before an error counts as work', () =>
  withClient(countingTime(), async (client) => {
    for (const start of ['"', '.']) {
      const script = "for i = 1, 100 do pcall(cjson.decode, ARGV[1]) end return 'done'";
      const reply = await client.ask('EVAL', script, '0', start + 'x'.repeat(60_000));
      assert.match(JSON.stringify(reply), /ran for more than 50 ms/, start);
    }
  }));

test('cjson.encode writes a table with keys above 32 bits as an object', () =>
  withClient({}, async (client) => {
    assert.equal(await run(client, 'return cjson.encode({[1798363744000] = 1})'), '{"1798363744000":1}');
    assert.match(String(await run(client, 'return cjson.encode({[2^31 - 1] = 1})')), /sparse array/);
  }));

test('the scripts of a transaction share the time limit', () =>
  withClient(countingTime(), async (client) => {
    await client.ask('MULTI');
    for (const script of ['while true do end', "return redis.call('SET', 'late', 1)"])
      await client.ask('EVAL', script, '0');
    assert.equal(JSON.stringify(await client.ask('EXEC')).match(/ran for more than/g)?.length, 2);
    await client.exchange('EXISTS late', ':0\r\n');
  }));

test('the engine is loaded for the first script, and memory that a script has added is released', () =>
  withClient({}, async (client, { inside }) => {
    assert.equal(inside.scripts.interpreterBytes, 0);
    await run(client, 'return 1');
    const usedBytes = Number(/used_memory_lua:(\d+)/.exec(String(await client.ask('INFO', 'memory')))?.[1]);
    assert.ok(usedBytes > 0 && usedBytes < MIB, `${usedBytes} bytes`);
    assert.equal(await run(client, "local s = 'x' for i = 1, 23 do s = s .. s end return #s"), 8 * MIB);
    assert.equal(inside.scripts.interpreterBytes, 0);
  }));

test('a script cannot load bytecode, or leave anything behind for the next one', () =>
  withClient({}, async (client, { inside }) => {
    const dumped = 'string.dump(function() return 1 end)';
    const refusal = /precompiled chunks are not allowed/;
    assert.match(String(await run(client, `return select(2, loadstring(${dumped}))`)), refusal);
    assert.match(
      String(
        await run(
          client,
          `return select(2, load(coroutine.wrap(function() coroutine.yield(${dumped}) end)))`,
        ),
      ),
      refusal,
    );
    assert.match(String(await run(client, '\x1bLua')), refusal);
    for (const name of ['getfenv', 'setfenv', 'newproxy', 'loadfile', 'package'])
      assert.match(String(await run(client, `return ${name}`)), /nonexistent global variable/);
    assert.deepEqual(await run(client, "return {getmetatable(''), getmetatable(_G), getmetatable(redis)}"), [
      null,
      null,
      null,
    ]);
    assert.match(String(await run(client, 'local _, t = pairs(redis) t.call = nil')), /readonly table/);
    await run(client, "collectgarbage('stop')");
    assert.equal(inside.scripts.interpreterBytes, 0);
  }));

test('an error names the missing data type or library', () =>
  withClient({}, async (client) => {
    assert.match(
      String(await run(client, "redis.call('lpush', 'k', 'v')")),
      /LPUSH \(Nuthatch has no lists\)/,
    );
    assert.match(String(await run(client, 'return cmsgpack.pack(1)')), /Nuthatch has no cmsgpack library/);
  }));

test('the cache evicts the least recently used script, and counts towards the memory limit', () =>
  withClient({ maxMemoryBytes: 4 * MIB }, async (client, { inside }) => {
    const load = (n: number) =>
      client.ask('SCRIPT', 'LOAD', `return ${n} --${'x'.repeat(50_000)}`) as Promise<string>;
    const [used, unused] = [await load(1), await load(2)];
    await client.exchange(`EVALSHA ${used} 0`, ':1\r\n');
    await load(3);
    assert.deepEqual(await client.ask('SCRIPT', 'EXISTS', used, unused), [1, 0]);
    assert.ok(inside.store.externalBytes > 100_000);
    assert.match(String(await run(client, '-'.repeat(200_000))), /has 200000 bytes.*Pass data as arguments/);
    await client.ask('SCRIPT', 'FLUSH');
    assert.equal(inside.store.externalBytes, 0);
  }));

test('the scripts of EVAL never evict those of SCRIPT LOAD, and always find room', () =>
  withClient({ maxMemoryBytes: 4 * MIB }, async (client, { inside }) => {
    const source = (n: number): string => `return ${n} --${'x'.repeat(4000)}`;
    const exists = async (n: number): Promise<unknown> =>
      ((await client.ask('SCRIPT', 'EXISTS', sha1(Buffer.from(source(n))))) as number[])[0];
    await client.ask('SCRIPT', 'LOAD', source(0));
    await run(client, source(1));
    await client.ask('SCRIPT', 'LOAD', source(1));
    for (let n = 2; n < 50; n++) await run(client, source(n));
    assert.deepEqual([await exists(0), await exists(1), await exists(2), await exists(49)], [1, 1, 0, 1]);
    for (let n = 50; n < 100; n++) await client.ask('SCRIPT', 'LOAD', source(n));
    await run(client, source(100));
    assert.deepEqual([await exists(0), await exists(99), await exists(100)], [0, 1, 1]);
    assert.ok(inside.scripts.cache.usedBytes <= 128 * 1024);
  }));

test('what earlier scripts have left in the engine does not stop a small script', () =>
  withClient({ scriptMaxMemoryBytes: 16 * MIB }, async (client) => {
    for (let n = 0; n < 200; n++)
      assert.equal(await run(client, `local s = '${'x'.repeat(100_000)}${n}' return 1`), 1);
  }));

test('math.random accepts bounds beyond 32 bits, and uses the whole interval', () =>
  withClient({}, async (client) => {
    for (const [low, high] of [
      [1e9, 1e10 - 1],
      [-1e10, -1],
      [0, 2 ** 31 - 1],
      [1, 2 ** 53 - 1],
      [1, 6],
    ]) {
      const bounds = low === 1 ? high : `${low}, ${high}`;
      const script = `local t = {} for i = 1, 200 do t[i] = math.random(${bounds}) end return t`;
      const numbers = (await run(client, script)) as number[];
      const quarter = (high - low) / 4;
      assert.ok(
        numbers.every((n) => n >= low && n <= high),
        script,
      );
      assert.ok(numbers.some((n) => n < low + quarter) && numbers.some((n) => n > high - quarter), script);
    }
  }));

test("server is Valkey's name for redis, and is read-only too", () =>
  withClient({}, async (client) => {
    assert.deepEqual(await run(client, "return {server.call('INCR', 'n'), server == redis}"), [1, 1]);
    assert.match(String(await run(client, 'server.call = nil')), /readonly table/);
  }));

test('long values that differ only in an id take no more work than others', () =>
  withClient({ ...countingTime(), scriptTimeLimitMs: 200 }, async (client) => {
    const values = Array.from(
      { length: 2000 },
      (_, i) => `{"id":${100_000 + i},"text":"${'x'.repeat(500)}"}`,
    );
    assert.equal(await client.ask('EVAL', 'return #ARGV', '0', ...values), values.length);
  }));

test('the license file names everything that is compiled into the engine', () => {
  const notices = readFileSync(new URL('../../lua/license.txt', import.meta.url), 'utf8');
  for (const holder of ['Lua.org', 'Rich Felker', 'Sun Microsystems', 'Emscripten', 'Gabriel Francisco'])
    assert.ok(notices.includes(holder), holder);
});

test("each command needs the user's permission, and denials are logged", () =>
  withAclFile('user app on >pw ~app:* +@all -flushall', (aclFile) =>
    withClient({ aclFile }, async (admin, node) => {
      const client = await node.connect();
      await client.ask('AUTH', 'app', 'pw');
      assert.equal(await run(client, "return redis.call('INCR', 'app:n')"), 1);
      assert.match(
        String(await run(client, "return redis.call('GET', 'other')")),
        /can't access at least one of the keys/,
      );
      assert.match(String(await run(client, "return redis.call('FLUSHALL')")), /can't run this command/);
      assert.match(String(await admin.ask('ACL', 'LOG', '1')), /context,lua,object,flushall/);
    }),
  ));

test('MONITOR shows the commands after their script, and pushes to the caller follow its reply', () =>
  withClient({}, async (client, node) => {
    const monitor = await node.connect();
    await resp3(client);
    await client.ask('CONFIG', 'SET', 'notify-keyspace-events', 'E$');
    await client.exchange(
      'SUBSCRIBE __keyevent@0__:set',
      '>3\r\n$9\r\nsubscribe\r\n$18\r\n__keyevent@0__:set\r\n:1\r\n',
    );
    await monitor.ask('MONITOR');
    await client.exchange("EVAL return{redis.call('SET','k','v'),1} 0", '*2\r\n+OK\r\n:1\r\n');
    await client.expect('>3\r\n$7\r\nmessage\r\n$18\r\n__keyevent@0__:set\r\n$1\r\nk\r\n');
    assert.match(String(await monitor.reply()), /\[0 127\S+\] "EVAL"/);
    assert.match(String(await monitor.reply()), /\[0 lua\] "SET" "k" "v"/);
  }));

test('load leases, tags and hot-key counts see the commands of a script', () =>
  withClient(countingTime(), async (client, { inside }) => {
    const [, token] = (await client.ask('LEASE.GET', 'loading')) as string[];
    await client.ask('LEASE.FILL', 'tagged', '*', 'v', 'TAGS', '1', 'red');
    const script = "redis.call('DEL', 'loading') redis.call('LEASE.DELTAG', 'red') redis.call('GET', 'read')";
    assert.equal(await client.ask('EVAL', script, '1', 'declared'), null);
    await client.exchange(`LEASE.FILL loading ${token} stale`, ':0\r\n');
    await client.exchange('GET tagged', '$-1\r\n');
    const counted = inside.hotKeys.top(10, 'operations').map(({ key }) => key);
    assert.deepEqual(counted.sort(), ['loading', 'read', 'tagged']);
  }));

test('CLIENT PAUSE WRITE delays a script unless it is declared read-only', () =>
  withClient({}, async (client, node) => {
    const other = await node.connect();
    await other.exchange('CLIENT PAUSE 1000000 WRITE', '+OK\r\n');
    assert.equal(await run(client, '#!lua flags=no-writes\nreturn 1'), 1);
    await client.exchange('EVAL_RO return(2) 0', ':2\r\n');
    client.send('EVAL', 'return 3', '0');
    await eventually(() => node.inside.pauses.waitingCount === 1, 'the script waits');
    await other.exchange('CLIENT UNPAUSE', '+OK\r\n');
    await client.expect(':3\r\n');
  }));
