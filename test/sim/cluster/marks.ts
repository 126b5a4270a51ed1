/**
 * Marks are the moments at which the simulator aims faults, such as just after an election. The agent knows nothing of
 * them, so they are recognized by the wording of its notes.
 */
const MARKS: readonly [start: string, mark: string][] = [
  ['This node is now the leader', 'elected'],
  ['Committed topology', 'commit'],
  ['Holding back topology', 'held-back'],
  ['Publishing topology', 'publish-again'],
  ['This node now holds the write lease', 'lease'],
  ['Releasing the write lease', 'release'],
  ['The write lease of shard', 'exit-notice'],
  ['Proposing to promote', 'promote'],
  ['Proposing to restart shard', 'rehome'],
  ['Proposing to start a new epoch', 'renew-epoch'],
  ['Proposing to remove node', 'forget-node'],
  ['This node has had no write lease', 'lost-lease'],
  ['Starting to move', 'move-begins'],
  ['Pausing writes', 'move-pauses'],
  ['Resuming writes', 'move-resumes'],
  ['The move of slots will start again', 'move-fails'],
];

/** Returns the mark for a note of the agent, or undefined if the moment is not worth a fault. */
export function markOf(note: string): string | undefined {
  if (note.startsWith('Proposing to change the voters'))
    return note.endsWith('can vote too.') ? 'more-voters' : 'replace-voter';
  return MARKS.find(([start]) => note.startsWith(start))?.[1];
}
