import assert from 'node:assert/strict';
import { test } from 'vitest';
import { type TestNode, withNode } from '../test-client.testkit.js';

const counted = ({ inside }: TestNode) => Object.fromEntries(inside.stats.unsupportedCommands);
const warnings = ({ logged }: TestNode) => logged.filter((line) => line.includes('unsupported command'));

test('each missing command of Redis is counted, and is logged only once', async () => {
  await withNode({}, async (node) => {
    const client = await node.connect();
    const requests = 'LSET l 0 secret,lset l,XGROUP CREATE s,FUNCTION Load x,JSON.GET k,MULTI,RPUSH s 1,EXEC';
    for (const request of requests.split(',')) await client.ask(...request.split(' '));
    assert.deepEqual(counted(node), { lset: 2, xgroup: 1, 'function|load': 1, 'json.get': 1, rpush: 1 });
    assert.match(
      warnings(node)[0],
      /^A client sent the unsupported command LSET \(Nuthatch has no lists\)\. /,
    );
    assert.doesNotMatch(node.logged.join(), /secret/);

    await client.ask('CONFIG', 'RESETSTAT');
    await client.ask('LSET');
    assert.deepEqual(counted(node), { lset: 1 });
    assert.equal(warnings(node).length, 5);
  });
});

test('probes, invented names and clients that have not logged in leave no trace', async () => {
  await withNode({ password: 'pw' }, async (node) => {
    const client = await node.connect();
    const probes = 'CLIENT CAPA redirect,MODULE LIST,COMMANDLOG LEN slow,PFCOUNT k,SENTINEL MASTERS';
    const invented = `NOSUCH,CONFIG secret,JSON.secret,acl|save,lset\0secret,${'h'.repeat(1000)}`;
    for (const request of `LLEN l,AUTH pw,${probes},${invented}`.split(','))
      await client.ask(...request.split(' '));
    assert.deepEqual(counted(node), {});
    assert.deepEqual(warnings(node), []);
  });
});

test('a command is also counted if a script hides its error', async () => {
  await withNode({}, async (node) => {
    const client = await node.connect();
    await client.ask('EVAL', "redis.pcall('lpush', 'l', 1) redis.pcall('nosuch') return 1", '0');
    assert.deepEqual(counted(node), { lpush: 1 });
    assert.match(warnings(node).join(), /^A script called the unsupported command LPUSH /);
  });
});
