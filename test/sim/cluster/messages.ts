/** The messages of the simulated cluster. The envelope names the sender's life and cluster. */
import type { AgentMessage, MoveMessage, ReplicationMessage, TagChange } from '#layers/cluster';
import type { Incarnation, NodeId, Topology } from '#layers/topology';
import type { Write } from './map-store.js';
import type { NearMessage } from './near/messages.js';
import type { ResizeRequest } from './resize/operator.js';

/** The commands of a fan-out, which concern the whole shard of the primary that receives them. */
export type ShardQuestion =
  | { readonly kind: 'client/change-tag'; readonly id: number; readonly change: TagChange }
  | { readonly kind: 'client/flush'; readonly id: number }
  /** Like LEASE.VOID, it is acknowledged once replicas and near caches have confirmed all earlier writes. */
  | { readonly kind: 'client/barrier'; readonly id: number }
  /** Lists the next few keys in alphabetical order. */
  | { readonly kind: 'client/scan'; readonly id: number; readonly after: string };

export type ClientQuestion =
  /** `needsAll`: acknowledge it when the in-sync set has it, as for every delete. */
  | {
      readonly kind: 'client/write';
      readonly id: number;
      readonly key: string;
      readonly value: number;
      readonly needsAll: boolean;
      readonly tags?: readonly string[];
    }
  | { readonly kind: 'client/delete'; readonly id: number; readonly key: string }
  /** `atReplica`: a replica may answer. */
  | { readonly kind: 'client/read'; readonly id: number; readonly key: string; readonly atReplica: boolean }
  /** A read of a hot key. The replica reports what it finds to the checkers, and does not answer. */
  | { readonly kind: 'client/read-copy'; readonly id: number; readonly key: string }
  /** Reads the key, or asks who loads it. */
  | { readonly kind: 'client/load'; readonly id: number; readonly key: string }
  /** The loaded value. */
  | {
      readonly kind: 'client/fill';
      readonly id: number;
      readonly key: string;
      readonly token: string;
      readonly value: number;
    }
  | ShardQuestion
  | { readonly kind: 'client/topology'; readonly id: number }
  /** From an operator. */
  | ResizeRequest
  | { readonly kind: 'client/hand-over' }
  | { readonly kind: 'client/voters'; readonly voters: readonly NodeId[] };

export type ClientAnswer =
  | {
      readonly kind: 'client/done';
      readonly id: number;
      readonly value: number | undefined;
      readonly isUnderLease: boolean;
    }
  /** Answers a ShardQuestion, with the version of the topology that the node knew when it executed the command. */
  | {
      readonly kind: 'client/shard-done';
      readonly id: number;
      readonly version: number;
      readonly keys: readonly string[];
    }
  | { readonly kind: 'client/known-topology'; readonly id: number; readonly topology: Topology }
  /** The key is missing: load it. */
  | { readonly kind: 'client/granted'; readonly id: number; readonly token: string }
  /** Another client loads it. After `woken` the client asks again. */
  | { readonly kind: 'client/wait'; readonly id: number }
  | { readonly kind: 'client/woken'; readonly id: number }
  | { readonly kind: 'client/filled'; readonly id: number; readonly isAccepted: boolean }
  /** Not executed: ask this node. */
  | { readonly kind: 'client/moved'; readonly id: number; readonly to: NodeId }
  /** Not executed: try later. */
  | { readonly kind: 'client/down'; readonly id: number }
  /** Executed, but it may be lost. */
  | { readonly kind: 'client/uncertain'; readonly id: number };

/**
 * What one step of a move sends to a node. The bus keeps messages in order, and a move starts again if they are not. They
 * therefore travel together, and the network loses, repeats and reorders whole bundles.
 */
export interface MoveBundle {
  readonly kind: 'move/bundle';
  readonly messages: readonly MoveMessage<Write>[];
}

export interface Envelope {
  readonly life: Incarnation;
  /** Missing while the sender has none. */
  readonly cluster?: string;
  readonly body:
    | AgentMessage
    | ReplicationMessage<Write>
    | MoveBundle
    | ClientQuestion
    | ClientAnswer
    | NearMessage;
}

export function isQuestion(body: Envelope['body']): body is ClientQuestion {
  return (
    body.kind === 'client/write' ||
    body.kind === 'client/delete' ||
    body.kind === 'client/read' ||
    body.kind === 'client/read-copy' ||
    body.kind === 'client/load' ||
    body.kind === 'client/fill' ||
    isShardQuestion(body) ||
    body.kind === 'client/topology' ||
    body.kind === 'client/resize' ||
    body.kind === 'client/hand-over' ||
    body.kind === 'client/voters'
  );
}

export function isShardQuestion(body: Envelope['body']): body is ShardQuestion {
  return (
    body.kind === 'client/change-tag' ||
    body.kind === 'client/flush' ||
    body.kind === 'client/barrier' ||
    body.kind === 'client/scan'
  );
}

export function isAnswer(body: Envelope['body']): body is ClientAnswer {
  return body.kind.startsWith('client/') && !isQuestion(body);
}

export function isReplication(body: Envelope['body']): body is ReplicationMessage<Write> {
  return body.kind.startsWith('replication/');
}

export function isNear(body: Envelope['body']): body is NearMessage {
  return body.kind.startsWith('near/');
}
