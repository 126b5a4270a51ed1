import assert from 'node:assert/strict';
import { test } from 'vitest';
import type { Outbox } from '../step.js';
import type { MoveMessage } from './messages.js';
import { type MoveParts, moveDefaults } from './move-parts.js';
import { OutgoingMove } from './outgoing-move.js';

test('the source reads no more keys while the target is late, although the window has room', () => {
  const store = { beginExport: () => ({ next: () => ['key'] }) };
  const parts = { store, sizeOf: () => 1, options: moveDefaults } as unknown as MoveParts<string>;
  const id = { shard: 1, epoch: 1, attempt: 1 };
  const outgoing = new OutgoingMove(parts, {
    id,
    move: { source: 1, target: 2, ranges: [{ first: 0, last: 9 }] },
    copiesKeys: true,
    targetPrimary: { node: 'n2', incarnation: '1-a' },
    targetEpoch: 1,
    pauseFromMs: 0,
  });
  const sent: string[] = [];
  const send = (_to: string, { kind }: MoveMessage<string>) => sent.push(kind);
  const outbox = { send } as unknown as Outbox<MoveMessage<string>>;
  const batchesAt = (monotonicMs: number): number => {
    outgoing.tick({ isActive: true, hasHeldReplies: false }, { monotonicMs, holderMs: monotonicMs }, outbox);
    return sent.splice(0).filter((kind) => kind === 'move/batch').length;
  };
  const limitMs = moveDefaults.maxUnconfirmedMs;

  outgoing.receive({ kind: 'move/answer', ...id, confirmed: 0 });
  assert.deepEqual([batchesAt(0), batchesAt(limitMs - 1), batchesAt(limitMs)], [1, 1, 0]);
  assert.equal(outgoing.isBusy, false);
  outgoing.receive({ kind: 'move/answer', ...id, confirmed: 1 });
  assert.equal(batchesAt(limitMs), 1);
});
