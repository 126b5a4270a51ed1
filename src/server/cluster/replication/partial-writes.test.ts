import assert from 'node:assert/strict';
import { test } from 'vitest';
import { DirectClient, encodeAll } from '../../dispatch/direct-client.testkit.js';
import { ShardStore } from './shard-store.js';
import { assertSame, nodeOf } from './stores.testkit.js';

const MIB = 2 ** 20;

test('replicas receive only the changed bytes of a large value, also for fields that are far apart', () => {
  const [primary, replica] = [nodeOf(16 * MIB), nodeOf(16 * MIB)];
  const [source, target] = [new ShardStore(primary, MIB), new ShardStore(replica, MIB)];
  let sentBytes = 0;
  source.setRole((group) => {
    sentBytes += group.length;
    target.apply(group);
  });
  const client = new DirectClient(primary);
  const bytesSentFor = (command: string): number => {
    sentBytes = 0;
    assert.doesNotMatch(client.send(encodeAll(command.split(' '))), /^-/);
    source.flush();
    assertSame(replica.store, primary.store, command);
    return sentBytes;
  };
  bytesSentFor(`SETRANGE k ${MIB} x`);
  for (const command of [
    'APPEND k xyz',
    'SETRANGE k 500000 xyz',
    'SETBIT k 4000001 1',
    `SETBIT k ${16 * MIB} 1`,
    'BITFIELD k SET u8 3 255 INCRBY i13 20 77',
    `BITFIELD k SET u16 5 999 INCRBY u8 ${15 * MIB} 1`,
    `BITFIELD k SET i64 ${24 * MIB + 3} -1 SET u8 0 7 SET u8 ${30 * MIB} 0`,
  ]) {
    const bytes = bytesSentFor(command);
    assert.ok(bytes < 100, `${command} sent ${bytes} bytes`);
  }
});
