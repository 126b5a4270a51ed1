/** Reads the event of a timeline entry. Only the kinds and the fields that this layer acts on are kept. */

import type { TimelineEvent } from '../../server/index.js';
import type { NodeId } from '../../topology/index.js';
import { type Fields, fieldsOf, itemsOf, listOf, numberOf, textOf } from './json-fields.js';

export type EventOf<Kind extends TimelineEvent['kind']> = Extract<TimelineEvent, { readonly kind: Kind }>;
export type ReplicaChange = EventOf<'shard-changed'>['replicas'][number];

/** Returns undefined for any other kind, including those that only newer nodes know. */
export function readEvent(value: unknown): TimelineEvent | undefined {
  const fields = fieldsOf(value);
  const { kind } = fields;
  const node = textOf(fields['node']);
  const shard = numberOf(fields['shard']);
  switch (kind) {
    case 'cluster-created':
    case 'cluster-recovered':
      return { kind };
    case 'lease-acquired':
      return { kind, shard, epoch: numberOf(fields['epoch']) };
    case 'member-changed':
      return fields['state'] === 'left' ? { kind, node, state: 'left' } : undefined;
    case 'proposal':
      return proposalOf(fields);
    case 'voters-changed':
      return {
        kind,
        from: itemsOf(fields['from']).map(textOf),
        to: itemsOf(fields['to']).map(textOf),
        voterVersion: numberOf(fields['voterVersion']),
      };
    case 'node-joined':
      return { kind, node, address: textOf(fields['address']) };
    case 'node-changed':
      return nodeChangeOf(fields);
    case 'node-removed':
      return { kind, node };
    case 'shard-added':
      return { kind, shard, primary: nodeOf(fields['primary']), epoch: numberOf(fields['epoch']) };
    case 'shard-changed':
      return shardChangeOf(fields);
    case 'shard-removed':
      return { kind, shard };
    case 'slots-moved':
      return { kind, first: numberOf(fields['first']), last: numberOf(fields['last']), shard };
    default:
      return undefined;
  }
}

function proposalOf({ change, shard, to, stoppingReplica }: Fields): EventOf<'proposal'> {
  return {
    kind: 'proposal',
    // A newer node may propose a change that this version does not know. It is still shown as a proposal.
    change: textOf(change) as EventOf<'proposal'>['change'],
    ...(shard !== undefined && { shard: numberOf(shard) }),
    ...(to !== undefined && { to: textOf(to) }),
    ...(stoppingReplica !== undefined && { stoppingReplica: textOf(stoppingReplica) }),
  };
}

function nodeChangeOf({ node, restartedAs, address }: Fields): EventOf<'node-changed'> {
  const { from, to } = fieldsOf(address);
  return {
    kind: 'node-changed',
    node: textOf(node),
    ...(restartedAs !== undefined && { restartedAs: textOf(restartedAs) }),
    ...(address !== undefined && { address: { from: textOf(from), to: textOf(to) } }),
  };
}

function shardChangeOf(fields: Fields): EventOf<'shard-changed'> {
  const [primary, epoch] = [fieldsOf(fields['primary']), fieldsOf(fields['epoch'])];
  return {
    kind: 'shard-changed',
    shard: numberOf(fields['shard']),
    ...(fields['primary'] !== undefined && {
      primary: {
        from: nodeOf(primary['from']),
        to: nodeOf(primary['to']),
        epoch: numberOf(primary['epoch']),
      },
    }),
    ...(fields['epoch'] !== undefined && {
      epoch: { from: numberOf(epoch['from']), to: numberOf(epoch['to']) },
    }),
    replicas: listOf(fields['replicas'], replicaChangeOf).filter((change) => change !== undefined),
    ...(fields['slotPlan'] === 'leaving' && { slotPlan: 'leaving' }),
  };
}

function replicaChangeOf({ kind, node, isInSync }: Fields): ReplicaChange | undefined {
  if (kind === 'removed') return { kind, node: textOf(node) };
  if (kind !== 'added' && kind !== 'sync-changed') return undefined;
  return { kind, node: textOf(node), isInSync: isInSync === true };
}

function nodeOf(value: unknown): NodeId | undefined {
  return textOf(value) || undefined;
}
