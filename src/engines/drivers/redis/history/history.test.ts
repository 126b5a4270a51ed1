import assert from 'node:assert/strict';
import { test } from 'vitest';
import { type History, isStampOf, parseHistory } from './history.js';

const FRESH_PRIMARY = {
  run_id: 'a'.repeat(40),
  server_time_usec: '1764041158250000',
  uptime_in_seconds: '60',
  loading: '0',
  rdb_last_load_keys_loaded: '0',
  aof_enabled: '0',
  total_net_repl_input_bytes: '0',
  role: 'master',
  master_replid: 'b'.repeat(40),
  master_replid2: '0'.repeat(40),
};
const NOW_MS = 100_000;

function historyWith(changes: Record<string, string | undefined> = {}): History {
  const fields = Object.entries({ ...FRESH_PRIMARY, ...changes }).filter(([, value]) => value !== undefined);
  return parseHistory(fields.map((field) => `${field.join(':')}\r\n`).join(''), NOW_MS) as History;
}

test('a new replication ID ends a history unless the same process has never been a replica', () => {
  const { stamp } = historyWith();
  const master_replid = 'c'.repeat(40);
  assert.ok(isStampOf(stamp, historyWith({ master_replid })));
  assert.ok(isStampOf(stamp, historyWith({ role: 'slave', run_id: 'd'.repeat(40) })));
  for (const change of [
    { run_id: 'd'.repeat(40) },
    { master_replid2: FRESH_PRIMARY.master_replid },
    { total_net_repl_input_bytes: '14' },
    { role: 'slave' },
  ])
    assert.ok(!isStampOf(stamp, historyWith({ master_replid, ...change })), JSON.stringify(change));
});

test('a history began empty only if the server shows that it has loaded nothing', () => {
  assert.ok(historyWith().beganEmpty);
  for (const change of [
    { rdb_last_load_keys_loaded: '1' },
    { rdb_last_load_keys_loaded: undefined },
    { aof_enabled: '1' },
    { loading: '1' },
    { master_replid2: 'c'.repeat(40) },
  ])
    assert.ok(!historyWith(change).beganEmpty, JSON.stringify(change));
});

test('the uptime dates a history only if the server cannot have been promoted', () => {
  assert.equal(historyWith().beganMs, NOW_MS - 59_250);
  assert.equal(historyWith({ uptime_in_seconds: '0' }).beganMs, NOW_MS);
  assert.equal(historyWith({ master_replid2: 'c'.repeat(40) }).beganMs, NOW_MS);
});

test('a server that lacks one of the IDs has no known history', () => {
  assert.equal(historyWith({ run_id: undefined }), undefined);
  assert.equal(historyWith({ master_replid: 'none' }), undefined);
});
