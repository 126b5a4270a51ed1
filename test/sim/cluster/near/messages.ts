/** What clients that keep values near exchange with nodes, over connections. */
import type { NodeId } from '#layers/topology';
import type { ShardEpoch } from '../facts.js';
import type { Segment } from './reliable-stream.js';

/** The keys that are kept near, and become hot. Other clients write them most. */
export const NEAR_KEYS: readonly string[] = ['k0', 'k1', 'k2', 'k3'];

export type NearQuestion =
  /** LEASE.PUSHES. `sentMs`, on the clock of the client, comes back. */
  | { readonly kind: 'beat'; readonly sentMs: number; readonly pushes: number }
  /** LEASE.PUSHES with a length. The number of the request and `sentMs` come back. */
  | {
      readonly kind: 'request';
      readonly number: number;
      readonly sentMs: number;
      readonly pushes: number;
      readonly wantedMs: number;
    }
  /** LEASE.GET. With `keeps`, the key is tracked only if it has a value. */
  | {
      readonly kind: 'read';
      readonly id: number;
      readonly key: string;
      readonly sentMs: number;
      readonly keeps: boolean;
    }
  /** LEASE.FILL with KEEP. It has no token, and is accepted if the key is missing. The client's stamp comes back. */
  | { readonly kind: 'fill'; readonly key: string; readonly value: number; readonly stamp: number }
  /** LEASE.GET with NEXT. */
  | { readonly kind: 'next'; readonly key: string }
  /** This stands for the acknowledgements and keep-alive probes of TCP. It has no effect on read leases. */
  | { readonly kind: 'probe' }
  /** The client serves nothing more that came over this connection, and closes it. */
  | { readonly kind: 'end' };

export type NearAnswer =
  /** `count`: the pushes so far; undefined if the node grants no lease. */
  | { readonly kind: 'beat'; readonly sentMs: number; readonly count: number | undefined }
  /** `count` is undefined if the node lacks its write lease. */
  | {
      readonly kind: 'grant';
      readonly number: number;
      readonly sentMs: number;
      readonly count: number | undefined;
      readonly leaseMs: number;
    }
  | {
      readonly kind: 'filled';
      readonly key: string;
      readonly value: number;
      readonly stamp: number;
      readonly copyOf: ShardEpoch;
      readonly isAccepted: boolean;
    }
  | { readonly kind: 'probe' }
  | {
      readonly kind: 'read';
      readonly id: number;
      readonly key: string;
      readonly sentMs: number;
      readonly copyOf: ShardEpoch;
      readonly value: number | undefined;
      /** It is as good as an answer of the primary under its write lease. */
      readonly isUnderLease: boolean;
      /** The client may keep the value, and is told when it changes. */
      readonly mayKeep: boolean;
      readonly primary: NodeId | undefined;
    }
  /** The push of a key's next value. */
  | { readonly kind: 'value'; readonly key: string; readonly value: number; readonly copyOf: ShardEpoch }
  /** The hot keys that may be read from these replicas. */
  | { readonly kind: 'copies'; readonly keys: readonly string[]; readonly replicas: readonly NodeId[] }
  /** The key has changed; without a key, everything. `isLeased` is false if the push carries `nolease`. */
  | { readonly kind: 'push'; readonly key: string | undefined; readonly isLeased: boolean };

export type NearMessage =
  | {
      readonly kind: 'near/question';
      readonly connection: string;
      readonly segment: Segment<NearQuestion>;
    }
  | { readonly kind: 'near/answer'; readonly connection: string; readonly segment: Segment<NearAnswer> }
  /** From the node: it has no such connection. */
  | { readonly kind: 'near/closed'; readonly connection: string };
