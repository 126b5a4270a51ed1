import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { TimelineEvent } from '../../server/index.js';
import { eventInSentence } from './released-sentences.js';

test('the notes of all releases become the same events', () => {
  const stopping: TimelineEvent = { kind: 'proposal', change: 'replica-out-of-sync', stoppingReplica: 'n1' };
  const notes: readonly (readonly [TimelineEvent | undefined, ...string[]])[] = [
    [{ kind: 'cluster-created' }, 'begins a cluster', 'starts a cluster', 'This node is creating a cluster.'],
    [
      { kind: 'lease-acquired', shard: 2, epoch: 17 },
      'has the write lease of shard 2 at epoch 17',
      'This node now holds the write lease of shard 2 at epoch 17.',
    ],
    [{ kind: 'member-changed', node: 'n1', state: 'left' }, 'n1 is left', 'n1 has left.'],
    [
      stopping,
      'wants replica-out-of-sync: n1 is told to end',
      'wants replica-out-of-sync: n1 is stopping',
      'Proposing to mark n1 as out of sync: n1 is shutting down.',
    ],
    [{ kind: 'proposal', change: 'promote' }, 'wants promote: no quorum hears n1, the primary of shard 1'],
    [
      undefined,
      'n1 is suspect, says n2',
      'n1 is dead.',
      'n1 has released the write lease of shard 2 at epoch 17.',
      'Releasing the write lease of shard 2 at epoch 17 to hand over the shard or some of its slots.',
    ],
  ];
  for (const [event, ...texts] of notes)
    for (const text of texts) assert.deepEqual(eventInSentence(text), event, text);
});
