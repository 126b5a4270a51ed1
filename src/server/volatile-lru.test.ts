import assert from 'node:assert/strict';
import { test } from 'vitest';
import { verifyStore } from '../store/store-checks.testkit.js';
import { resolve } from './config/options.js';
import { DirectClient, encodeAll } from './dispatch/direct-client.testkit.js';
import { MetricsPage } from './http/metrics-page.js';
import { NodeRuntime } from './node-runtime.js';

const MIB = 2 ** 20;
const OOM = "-OOM command not allowed when used memory > 'maxmemory'.";
/** One search for a key with a TTL passes only a third as many others. */
const RUN = 50_000;
const VALUE = 'v'.repeat(1_000);

function newNode(maxBytes = 2 * MIB) {
  const warnings: string[] = [];
  const log = { debug() {}, info() {}, warn: (text: string) => void warnings.push(text), error() {} };
  const clock = { wallMs: () => 1_800_000_000_000, monotonicMs: () => 0 };
  const node = new NodeRuntime(resolve({ eviction: 'volatile-lru', clock, log }), maxBytes);
  const client = new DirectClient(node);
  const call = (...words: string[]) => client.send(encodeAll(words)).replaceAll('\r\n', ' ').trim();
  return { node, warnings, call, send: (line: string) => call(...line.split(' ')) };
}

/** Returns a node that has refused a write, and the number of keys `key:N` that it has stored. */
function fullNode() {
  const made = newNode();
  made.send('SADD set a b');
  made.send('SET small 1');
  let stored = 0;
  while (made.send(`SET key:${stored} ${VALUE}`) === '+OK') stored++;
  return { ...made, stored };
}

test('the policy has its name in CONFIG and INFO, and keeps idle times', () => {
  const { send } = newNode();
  send('CONFIG SET maxmemory-policy allkeys-lru');
  assert.equal(send('CONFIG SET maxmemory-policy volatile-lru'), '+OK');
  assert.match(send('CONFIG GET maxmemory-policy'), / volatile-lru$/);
  assert.match(send('INFO memory eviction'), /maxmemory_policy:volatile-lru .*eviction_policy:volatile-lru /);
  send('SET key v');
  assert.equal(send('OBJECT IDLETIME key'), ':0');
});

test('a full node evicts the least recently used keys that have a TTL, and no others', () => {
  const { node, send } = newNode();
  for (const command of ['SADD tag a', 'SET hot v EX 60', 'SET cold v EX 60', 'SET later v']) send(command);
  send('SET persisted v EX 60');
  send('PERSIST persisted');
  for (let i = 0; i < 6_000; i++) {
    assert.equal(send(`SET page:${i} ${VALUE} EX 60`), '+OK');
    send('GET hot');
    if (i === 3_000) send('EXPIRE later 60');
  }
  assert.equal(send('EXISTS tag hot persisted page:5999'), ':4');
  assert.equal(send('EXISTS cold later page:0'), ':0');
  assert.ok(node.store.usedBytes <= node.store.maxBytes);
  verifyStore(node.store);
});

test('a node that has nothing left to evict refuses writes, and loses nothing', () => {
  const { node, send, stored } = fullNode();
  const writes = [
    'SET small 2',
    'SET new v EX 60',
    'MSET a 1 b 2',
    'INCR small',
    'SADD set c',
    'COPY set other',
  ];
  for (const command of [...writes, 'LEASE.FILL small * 2']) assert.equal(send(command), OOM, command);
  assert.equal(send('DBSIZE'), `:${stored + 2}`);
  assert.equal(send('GET small'), '$1 1');
  assert.ok(stored > 1_700 && node.store.usedBytes < 1.01 * node.store.maxBytes, `${stored} keys`);
  verifyStore(node.store);
});

test('a full node executes the commands that invalidate keys or make room', () => {
  const { send } = fullNode();
  assert.equal(send('SREM set a'), ':1');
  assert.equal(send('RENAME set renamed'), '+OK');
  assert.equal(send('SMEMBERS renamed'), '*1 $1 b');
  for (let i = 0; i < 50; i++) assert.equal(send(`EXPIRE key:${i} 60`), ':1');
  assert.equal(send(`SET new ${VALUE}`), '+OK');
  assert.equal(send('EXISTS key:0'), ':0');
});

test('a refused fill ends its load lease', () => {
  const { send } = fullNode();
  const [, token] = /load \$\d+ (\S+)/.exec(send('LEASE.GET missing')) ?? [];
  assert.equal(send(`LEASE.FILL missing ${token} v`), OOM);
  assert.match(send('LEASE.GET missing'), /load \$/);
});

test('a transaction or a script is refused before its first write, or not at all', () => {
  const { send, call } = fullNode();
  for (const command of ['MULTI', 'DEL small', 'SADD set c']) send(command);
  assert.equal(send('EXEC'), `-EXECABORT Transaction discarded because of: ${OOM.slice(1)}`);
  assert.match(call('EVAL', "redis.call('GET', 'small') redis.call('SET', 'small', 2)", '0'), /^-OOM /);
  assert.equal(send('GET small'), '$1 1');
  const add = (member: string) => `return redis.call('SADD', 'set', '${member}')`;
  assert.equal(call('EVAL', `redis.call('DEL', 'small') ${add('c')}`, '0'), ':1');
  assert.equal(call('EVAL', `#!lua flags=allow-oom\n${add('d')}`, '0'), ':1');
});

test('a script is not refused because an earlier command of its transaction has filled the node', () => {
  const { send, call } = fullNode();
  for (let i = 0; i < 30; i++) send(`DEL key:${i}`);
  for (const command of ['MULTI', `SET value ${VALUE.repeat(50)}`]) send(command);
  call('EVAL', "return redis.call('SADD', 'set', 'value')", '0');
  assert.equal(send('EXEC'), '*2 +OK :1');
  assert.equal(send('SADD set other'), OOM);
});

test('a write that is much too large is refused before it evicts or changes anything', () => {
  const { node, send, call } = newNode();
  const large = 'v'.repeat(0.4 * MIB);
  for (const key of ['a', 'b', 'c']) send(`SET ${key} ${large}`);
  send('SET expiring v EX 60');
  for (const command of [
    `MSET d ${large} e ${large} f ${large}`,
    'SETRANGE a 1500000 v',
    `SET expiring ${large.repeat(3)}`,
  ])
    assert.equal(send(command), OOM);
  assert.equal(send('DBSIZE'), ':4');
  assert.equal(send('GET expiring'), '$1 v');
  assert.match(call('EVAL', "for i = 1, 1e6 do redis.call('SET', i, ARGV[1]) end", '0', VALUE), /^-OOM /);
  assert.ok(node.store.usedBytes < 1.1 * node.store.maxBytes);
  verifyStore(node.store);
});

test('a lower limit evicts what it may, and a higher one ends the refusals', () => {
  const { node, send } = fullNode();
  send('CONFIG SET maxmemory 1mb');
  assert.equal(node.store.reclaim(), false);
  assert.equal(send('SET new v'), OOM);
  send('CONFIG SET maxmemory 4mb');
  assert.equal(send('SET new v'), '+OK');
});

test('a long run of keys without a TTL does not hide the keys behind it', () => {
  const { node, send } = newNode(4 * MIB);
  for (let i = 0; i < RUN; i++) send(`SET ${i} v`);
  for (let i = 0; i < 4_000; i++) assert.equal(send(`SET page:${i} ${VALUE} EX 60`), '+OK');
  assert.equal(node.store.count(0) - node.store.expiringCount(0), RUN);
  assert.ok(node.store.usedBytes <= node.store.maxBytes);
});

test('refusals are logged once, and counted in INFO and in the metrics', () => {
  const { node, send, warnings } = fullNode();
  send('SET new v');
  assert.match(warnings.join('\n'), /^This node refuses writes for lack of memory.*Raise --max-memory.*$/);
  assert.match(send('INFO stats errorstats'), /refused_writes_out_of_memory:2 .*errorstat_OOM:count=2/);
  const metrics = new MetricsPage(node, () => ({ isReady: true })).text();
  assert.match(metrics, /^nuthatch_node_refused_writes_total\{reason="out_of_memory"\} 2$/m);
});

test('the log and INFO name a full collection, but the metrics only count it', () => {
  const { node, send, warnings } = newNode();
  for (let i = 0; i < 600; i++) send(`SADD tag:pages ${i}${VALUE}`);
  assert.match(warnings.join('\n'), /^A write was refused, because the collection "tag:pages" .* prune .*$/);
  assert.match(send('INFO stats'), /refused_writes_full_collection:\d\d last_full_collection:"tag:pages" /);
  const metrics = new MetricsPage(node, () => ({ isReady: true })).text();
  assert.match(metrics, /^nuthatch_node_refused_writes_total\{reason="full_collection"\} \d\d$/m);
  assert.doesNotMatch(metrics, /tag:pages/);
  send(`SADD more ${VALUE.repeat(10)}`);
  send('SUNIONSTORE both tag:pages more');
  assert.match(send('INFO stats'), /last_full_collection:"both" /);
});
