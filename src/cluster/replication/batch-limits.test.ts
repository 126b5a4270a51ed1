import assert from 'node:assert/strict';
import { test } from 'vitest';
import { Backlog } from './backlog.js';
import { MapStore, newOutbox, type Write } from './map-store.testkit.js';
import { PrimaryStream } from './primary-stream.js';

const KIB = 1024;
const MIB = 1024 * KIB;
const WRITE_BYTES = 64 * KIB;

/** The KiB of each batch that a primary with 4 MiB of new writes sends before its replica answers. */
function batchesWith(backlogBytes: number): number[] {
  const sizeOf = (): number => WRITE_BYTES;
  const backlog = new Backlog<Write>(0, backlogBytes, sizeOf);
  const held = { epoch: 0, offset: 0 };
  const clocks = { monotonicMs: 0, holderMs: 0 };
  const takeover = { epoch: 1, from: held, isPart: false };
  const stream = new PrimaryStream<Write>(
    { shard: 1, takeover, store: new MapStore(), backlog, sizeOf },
    clocks,
  );
  for (let bytes = 0; bytes < 4 * MIB; bytes += WRITE_BYTES) stream.append({ key: 'k', value: bytes });
  const { sent, outbox } = newOutbox();
  const attach = { kind: 'replication/attach', shard: 1, epoch: 1, held, replicaMs: 0 } as const;
  stream.receive({ node: 'r', incarnation: '1-a' }, attach, [], clocks, outbox);
  return sent.map((batch) =>
    batch.kind === 'replication/batch' ? (batch.writes.length * WRITE_BYTES) / KIB : 0,
  );
}

test('batches and the window grow with the backlog, within their limits', () => {
  assert.deepEqual(batchesWith(4 * MIB), [256, 256, 256, 256]);
  assert.deepEqual(batchesWith(16 * MIB), [512, 512]);
  assert.deepEqual(batchesWith(64 * MIB), [1024, 1024]);
});
