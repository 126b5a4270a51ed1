/**
 * Parses the timelines of released nodes. No other file may match the English of a timeline.
 *
 * These nodes record their timelines only as text. `readStatus` calls `eventInSentence` for each entry without an event,
 * and gets what `readEvent` would return for a current node. The comments name the releases whose wording differs.
 */

import type { TimelineEvent } from '../../server/index.js';
import type { NodeId } from '../../topology/index.js';
import type { EventOf, ReplicaChange } from './read-event.js';

type Change = EventOf<'proposal'>['change'];

/** Each entry is the pattern of a sentence, and a function that turns the groups of the pattern into the event. */
const sentences: readonly (readonly [RegExp, (...groups: string[]) => TimelineEvent | undefined])[] = [
  // 2c77fa8 writes "begins", and b02eca97 writes "starts".
  [/^(?:This node is creating|begins|starts) a cluster\.?$/, () => ({ kind: 'cluster-created' })],
  // In this pattern and the next, the second wording is that of 2c77fa8 and b02eca97.
  [
    /^(?:This node now holds|has) the write lease of shard (\d+) at epoch (\d+)/,
    (shard, epoch) => ({ kind: 'lease-acquired', shard: Number(shard), epoch: Number(epoch) }),
  ],
  [/^(\S+) (?:has left\.|is left)$/, (node) => ({ kind: 'member-changed', node, state: 'left' })],
  [/^Proposing to ([^:]+): (.*)/, describedProposal],
  // 2c77fa8 and b02eca97 name the kind of the change, but neither its shard nor the proposed primary.
  [/^wants ([\w-]+): (.*)/, (change, reason) => proposal(change as Change, reason)],
  [
    /^voters: (.*) -> (.*) \(version (\d+)\)$/,
    (from, to, version) => ({
      kind: 'voters-changed',
      from: from.split(', '),
      to: to.split(', '),
      voterVersion: Number(version),
    }),
  ],
  [/^node (\S+): joined at (\S+)$/, (node, address) => ({ kind: 'node-joined', node, address })],
  [/^node (\S+): gone$/, (node) => ({ kind: 'node-removed', node })],
  [/^node (\S+): (.*)/, nodeChange],
  [
    /^shard (\d+): new, primary (\S+) \(epoch (\d+)\)$/,
    (shard, primary, epoch) => ({
      kind: 'shard-added',
      shard: Number(shard),
      primary: nodeOf(primary),
      epoch: Number(epoch),
    }),
  ],
  [/^shard (\d+): gone$/, (shard) => ({ kind: 'shard-removed', shard: Number(shard) })],
  [/^shard (\d+): (.*)/, shardChange],
  [
    /^slots (\d+)-(\d+): now of shard (\d+)$/,
    (first, last, shard) => ({
      kind: 'slots-moved',
      first: Number(first),
      last: Number(last),
      shard: Number(shard),
    }),
  ],
];

/** What follows "Proposing to" in c261b748. */
const actions: readonly (readonly [Change, RegExp])[] = [
  ['node-joined', /^add node /],
  ['node-returned', /^readmit node /],
  ['node-moved', /^update the address /],
  ['node-left', /^remove node /],
  ['promote', /^promote (?<to>\S+)/],
  ['hand-over', /^hand shard (?<shard>\d+) over to (?<to>\S+)/],
  ['rehome', /^restart shard (?<shard>\d+) without data on (?<to>\S+)/],
  ['renew-epoch', /^start a new epoch /],
  ['replica-in-sync', / as in sync$/],
  ['replica-out-of-sync', / as out of sync$/],
  ['add-replica', /^add replica /],
  ['remove-replica', /^remove replica /],
  ['add-shards', /^add shard/],
  ['drain-shards', /^give away the slots /],
  ['move-slots', /^move \d+ slots /],
  ['remove-shard', /^remove shard /],
  ['set-voters', /^change the voters/],
  ['settle-voters', /^complete the change of voters/],
  ['set-lease-terms', /^lengthen the write lease/],
];

/** Returns undefined for a sentence that is only for people. */
export function eventInSentence(text: string): TimelineEvent | undefined {
  for (const [pattern, eventOf] of sentences) {
    const match = pattern.exec(text);
    if (match !== null) return eventOf(...match.slice(1));
  }
  return undefined;
}

function describedProposal(action: string, reason: string): TimelineEvent | undefined {
  const [change, pattern] = actions.find(([, one]) => one.test(action)) ?? [];
  if (change === undefined) return undefined;
  const { shard, to } = pattern?.exec(action)?.groups ?? {};
  return { ...proposal(change, reason), ...(shard && { shard: Number(shard) }), ...(to && { to }) };
}

function proposal(change: Change, reason: string): EventOf<'proposal'> {
  // 2c77fa8 writes "told to end", and b02eca97 writes "stopping".
  const [, node] = /^(\S+) is (?:shutting down\.|told to end|stopping)$/.exec(reason) ?? [];
  return {
    kind: 'proposal',
    change,
    ...(change === 'replica-out-of-sync' && node && { stoppingReplica: node }),
  };
}

function nodeChange(node: string, words: string): TimelineEvent {
  // 2c77fa8 writes "returned in the life".
  const [, restartedAs] = /^(?:restarted as|returned in the life) ([^\s,]+)/.exec(words) ?? [];
  const [, from, to] = /\baddress (\S+) -> ([^\s,]+)/.exec(words) ?? [];
  return {
    kind: 'node-changed',
    node,
    ...(restartedAs && { restartedAs }),
    ...(from && { address: { from, to } }),
  };
}

function shardChange(shard: string, words: string): TimelineEvent {
  const [, from, to, epoch] = /^primary (\S+) -> (\S+) \(epoch (\d+)\)/.exec(words) ?? [];
  const [, formerEpoch, newEpoch] = /^epoch (\d+) -> (\d+)/.exec(words) ?? [];
  return {
    kind: 'shard-changed',
    shard: Number(shard),
    ...(epoch && { primary: { from: nodeOf(from), to: nodeOf(to), epoch: Number(epoch) } }),
    ...(newEpoch && { epoch: { from: Number(formerEpoch), to: Number(newEpoch) } }),
    replicas: Array.from(words.matchAll(/\breplica (\S+) ([^,]+)/g), ([, node, state]) =>
      replicaChange(node, state),
    ),
    ...(words.endsWith('will be removed') && { slotPlan: 'leaving' }),
  };
}

/** `state` is "is gone", "is in sync", "is not in sync", or for a new replica "(in sync)" or "(not in sync)". */
function replicaChange(node: string, state: string): ReplicaChange {
  if (state === 'is gone') return { kind: 'removed', node };
  return { kind: state.startsWith('(') ? 'added' : 'sync-changed', node, isInSync: !state.includes('not') };
}

function nodeOf(name: string): NodeId | undefined {
  return name === 'nobody' ? undefined : name;
}
