/**
 * Parses the reply to CLUSTER STATUS. The node may run a different version of Nuthatch, so missing fields get default
 * values and unknown fields are ignored.
 */
import type {
  BusStatus,
  CopyStatus,
  EntryWithEvent,
  FollowerStatus,
  MemberStatus,
  MoveStatus,
  StatusWithEvents,
} from '../../server/index.js';
import { type Fields, fieldsOf, itemsOf, listOf, numberOf, oneOf, textOf } from './json-fields.js';
import { readEvent } from './read-event.js';

export function readStatus(text: string): StatusWithEvents | undefined {
  let value: unknown;
  try {
    value = JSON.parse(text);
  } catch {
    return undefined;
  }
  const fields = fieldsOf(value);
  const node = textOf(fields['node']);
  if (node === '') return undefined;
  const clusterId = textOf(fields['clusterId']);
  const copy = copyOf(fields['copy']);
  const move = moveOf(fields['move']);
  const bus = busOf(fields['bus']);
  return {
    node,
    incarnation: textOf(fields['incarnation']),
    address: textOf(fields['address']),
    machinePorts: itemsOf(fields['machinePorts']).map((port) => numberOf(port)),
    nuthatch: textOf(fields['nuthatch']),
    features: itemsOf(fields['features']).map(textOf),
    zone: textOf(fields['zone']),
    holdsData: fields['holdsData'] !== false,
    ...(clusterId === '' ? {} : { clusterId }),
    wallMs: numberOf(fields['wallMs']),
    role: oneOf(fields['role'], ['follower', 'asking', 'standing', 'leader']),
    term: numberOf(fields['term']),
    version: numberOf(fields['version']),
    acceptedVersion: numberOf(fields['acceptedVersion'], numberOf(fields['version'])),
    shards: itemsOf(fields['shards']).map((id) => numberOf(id)),
    isResizing: fields['isResizing'] === true,
    members: listOf(fields['members'], memberOf),
    ...(copy === undefined ? {} : { copy }),
    ...(move === undefined ? {} : { move }),
    ...(fields['lacksRoomForMove'] === true && { lacksRoomForMove: true }),
    ...(typeof fields['diskProblem'] === 'string' && { diskProblem: textOf(fields['diskProblem']) }),
    ...(bus === undefined ? {} : { bus }),
    timeline: listOf(fields['timeline'], entryOf),
  };
}

function memberOf(fields: Fields): MemberStatus {
  return {
    node: textOf(fields['node']),
    incarnation: textOf(fields['incarnation']),
    address: textOf(fields['address']),
    state: oneOf(fields['state'], ['alive', 'suspect', 'dead', 'left']),
  };
}

function copyOf(value: unknown): CopyStatus | undefined {
  if (typeof value !== 'object' || value === null) return undefined;
  const fields = fieldsOf(value);
  return {
    shard: numberOf(fields['shard']),
    epoch: numberOf(fields['epoch']),
    role: oneOf(fields['role'], ['replica', 'primary']),
    leaseLeftMs: numberOf(fields['leaseLeftMs']),
    offset: numberOf(fields['offset']),
    confirmed: numberOf(fields['confirmed']),
    staleMs: numberOf(fields['staleMs']),
    followers: listOf(fields['followers'], followerOf),
  };
}

function moveOf(value: unknown): MoveStatus | undefined {
  if (typeof value !== 'object' || value === null) return undefined;
  const fields = fieldsOf(value);
  const reason = textOf(fields['reason']);
  return {
    source: numberOf(fields['source']),
    target: numberOf(fields['target']),
    slots: numberOf(fields['slots']),
    phase: oneOf(fields['phase'], ['waiting', 'preparing', 'copying', 'paused', 'proposed']),
    ...(reason === '' ? {} : { reason }),
    progress: Math.min(1, Math.max(0, numberOf(fields['progress']))),
    copiedBytes: numberOf(fields['copiedBytes']),
  };
}

function busOf(value: unknown): BusStatus | undefined {
  if (typeof value !== 'object' || value === null) return undefined;
  const fields = fieldsOf(value);
  return {
    tls: oneOf(fields['tls'], ['off', 'accept', 'dial', 'require']),
    hasSecondarySecret: fields['hasSecondarySecret'] === true,
    hasSwappedSecrets: fields['hasSwappedSecrets'] === true,
    connections: numberOf(fields['connections']),
    plainConnections: numberOf(fields['plainConnections']),
    secondarySecretConnections: numberOf(fields['secondarySecretConnections']),
    ...(fields['certificate'] !== undefined && {
      certificate: certificateOf(fieldsOf(fields['certificate'])),
    }),
  };
}

function certificateOf(fields: Fields): NonNullable<BusStatus['certificate']> {
  const texts = (value: unknown): string[] => (Array.isArray(value) ? value.map(String) : []);
  return {
    expiresAtMs: numberOf(fields['expiresAtMs']),
    trustedRoots: texts(fields['trustedRoots']),
    ownRoots: texts(fields['ownRoots']),
  };
}

function followerOf(fields: Fields): FollowerStatus {
  return {
    node: textOf(fields['node']),
    offset: numberOf(fields['offset']),
    lagMs: numberOf(fields['lagMs']),
    isInSync: fields['isInSync'] === true,
  };
}

function entryOf(fields: Fields): EntryWithEvent {
  const version = numberOf(fields['version']);
  const text = textOf(fields['text']);
  const event = readEvent(fields['event']);
  return {
    atMs: numberOf(fields['atMs']),
    text,
    ...(version === 0 ? {} : { version }),
    ...(event === undefined ? {} : { event }),
  };
}
