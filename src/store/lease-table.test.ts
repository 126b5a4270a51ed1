import assert from 'node:assert/strict';
import { test } from 'vitest';
import { Block } from '../base/index.js';
import { LeaseClient } from './lease-record.js';
import { LeaseTable, leaseId } from './lease-table.js';

const idOf = (db: number, key: string): string => leaseId(db, Block.of(key), 0, key.length);

test('a record is found by the bytes of its key until it ends, also among more records than the filter has buckets', () => {
  const records = new LeaseTable('t', 2 ** 30, 0);
  const client = new LeaseClient();
  const keys = Array.from({ length: 10_000 }, (_, n) => (n === 0 ? '' : `k\xff${n}`));
  const grants = keys.map((key) => records.open(idOf(3, key), 'loading', client, 1_000, 0));
  for (const [n, grant] of grants.entries()) if (n % 2 === 1 && grant !== undefined) records.drop(grant);
  for (const [n, key] of keys.entries()) {
    const within = Block.of(`..${key}..`);
    assert.equal(records.find(3, within, 2, key.length), n % 2 === 1 ? undefined : grants[n]?.record);
    assert.equal(records.find(0, within, 2, key.length), undefined);
  }
});

test('a record ends once, although its client is closed while all records end', () => {
  const records = new LeaseTable('t', 2 ** 20, 0);
  let listeners = 0;
  records.onListening = (change) => void (listeners += change);
  records.onWake = (client) => records.release(client, 0);
  const [loader, waiter] = [new LeaseClient(), new LeaseClient()];
  const first = records.open(idOf(0, 'a'), 'loading', loader, 1_000, 0);
  records.open(idOf(0, 'b'), 'loading', waiter, 1_000, 0);
  assert.ok(first !== undefined);
  records.waitFor(first.record, waiter);
  records.beginAnew('u');
  assert.deepEqual({ listeners, usedBytes: records.usedBytes }, { listeners: 0, usedBytes: 0 });
});
