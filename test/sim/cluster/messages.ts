/** The messages of the simulated cluster. The envelope names the sender's life and cluster. */
import type { AgentMessage, ReplicationMessage } from '#layers/cluster';
import type { Incarnation, NodeId } from '#layers/topology';
import type { Write } from './map-store.js';
import type { NearMessage } from './near/messages.js';

export type ClientQuestion =
  /** `needsAll`: acknowledge it when the in-sync set has it, as for every delete. */
  | {
      readonly kind: 'client/write';
      readonly id: number;
      readonly key: string;
      readonly value: number;
      readonly needsAll: boolean;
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
  /** From an operator. */
  | { readonly kind: 'client/hand-over' }
  | { readonly kind: 'client/voters'; readonly voters: readonly NodeId[] };

export type ClientAnswer =
  | {
      readonly kind: 'client/done';
      readonly id: number;
      readonly value: number | undefined;
      readonly isUnderLease: boolean;
    }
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

export interface Envelope {
  readonly life: Incarnation;
  /** Missing while the sender has none. */
  readonly cluster?: string;
  readonly body: AgentMessage | ReplicationMessage<Write> | ClientQuestion | ClientAnswer | NearMessage;
}

export function isQuestion(body: Envelope['body']): body is ClientQuestion {
  return (
    body.kind === 'client/write' ||
    body.kind === 'client/delete' ||
    body.kind === 'client/read' ||
    body.kind === 'client/read-copy' ||
    body.kind === 'client/load' ||
    body.kind === 'client/fill' ||
    body.kind === 'client/hand-over' ||
    body.kind === 'client/voters'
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
