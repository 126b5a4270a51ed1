/** What nodes and clients of the simulated cluster report to the checkers. */
import type { History } from '#layers/cluster';
import type { NodeId, NodeLife, SlotSpan, Topology } from '#layers/topology';
import type { MemberChange, StoredTag, Write } from './map-store.js';

export interface ShardEpoch {
  readonly shard: number;
  readonly epoch: number;
}

/** Why a primary writes a key of another shard: it stores a copy before a move, or removes a key that it does not own. */
export type MoveCause = 'import' | 'sweep';

export type ClusterFact =
  /** A node knows that this topology is committed. */
  | { readonly kind: 'committed'; readonly term: number; readonly topology: Topology }
  /**
   * A node begins to write a topology to disk, or finds it there. `base`: the voters of the topology from which it was
   * derived.
   */
  | {
      readonly kind: 'accepts';
      readonly topology: Topology;
      readonly baseVoterSets: readonly (readonly NodeId[])[];
    }
  /** It is on disk. */
  | { readonly kind: 'kept'; readonly term: number; readonly version: number }
  /** A vote is on disk. */
  | { readonly kind: 'voted'; readonly term: number; readonly candidate: NodeId }
  | { readonly kind: 'leads'; readonly term: number }
  /** A write failed, and may have been kept. */
  | { readonly kind: 'not-kept' }
  /** A primary asks for its lease. `sentAtMs` identifies the heartbeat. */
  | { readonly kind: 'asks-lease'; readonly sentAtMs: number }
  /** A voter grants it. */
  | {
      readonly kind: 'promises';
      readonly shard: number;
      readonly epoch: number;
      readonly voterVersion: number;
    }
  /** The grant arrives. */
  | {
      readonly kind: 'was-promised';
      readonly voter: NodeId;
      readonly shard: number;
      readonly epoch: number;
      readonly voterVersion: number;
      readonly sentAtMs: number;
    }
  /** A primary releases its epoch. */
  | { readonly kind: 'released'; readonly shard: number; readonly epoch: number }
  /** A primary starts a hand-over, and stops writing. */
  | { readonly kind: 'begins-hand-over' }
  | { readonly kind: 'hands-over'; readonly shard: number; readonly epoch: number; readonly to: NodeLife }
  /** A node becomes primary with the data that it holds. */
  | {
      readonly kind: 'took-over';
      readonly shard: number;
      readonly epoch: number;
      readonly from: History;
      /** If some did not fit into its memory: what it has. */
      readonly part: ReadonlyMap<string, number> | undefined;
    }
  /** A replica holds everything up to this point; undefined during a full sync. */
  | { readonly kind: 'has'; readonly shard: number; readonly held: History | undefined }
  /** A primary executed a write; without a value, a delete. */
  | {
      readonly kind: 'wrote';
      readonly shard: number;
      readonly epoch: number;
      readonly offset: number;
      readonly key: string;
      readonly value: number | undefined;
      readonly tags?: readonly StoredTag[];
      readonly change?: MemberChange;
      /** The members that a collection has after the write. */
      readonly members?: readonly string[];
      /** This is missing if a client has asked for the write. */
      readonly cause?: MoveCause;
      readonly monotonicMs: number;
    }
  /** A flush, the delete of a tag, or a move that does not copy them removes these values. */
  | { readonly kind: 'drops'; readonly keys: readonly string[] }
  /** A client deletes or expires a tag on this primary, or the primary evicts it. */
  | {
      readonly kind: 'tag-changed';
      readonly shard: number;
      readonly epoch: number;
      readonly tag: string;
      readonly isChecked: boolean;
    }
  /** The source of a move proposes it. It promises to keep the values in `kept`, but not those in `dropped`. */
  | {
      readonly kind: 'proposes-move';
      readonly shard: number;
      readonly epoch: number;
      readonly target: number;
      readonly ranges: readonly SlotSpan[];
      readonly targetEpoch: number;
      readonly kept: ReadonlyMap<string, number>;
      readonly dropped: ReadonlyMap<string, number>;
    }
  /** A primary learns that it has new slots. `values` has what it serves from them, with a minus if it is stale. */
  | {
      readonly kind: 'gained';
      readonly epoch: number;
      readonly shard: number;
      readonly before: readonly SlotSpan[];
      readonly after: readonly SlotSpan[];
      readonly values: ReadonlyMap<string, number>;
    }
  /** A primary answers a scan with these keys, while it knows this version of the topology. */
  | {
      readonly kind: 'listed';
      readonly shard: number;
      readonly version: number;
      readonly keys: readonly string[];
    }
  /** A client starts to delete the values with this tag in all shards, or all values if there is no tag. */
  | {
      readonly kind: 'fan-out-began';
      readonly id: number;
      readonly what: string;
      readonly tag: string | undefined;
    }
  | { readonly kind: 'fan-out-done'; readonly id: number }
  /** A delete of a key that the primary does not have. */
  | {
      readonly kind: 'deleted-nothing';
      readonly shard: number;
      readonly epoch: number;
      readonly offset: number;
      readonly key: string;
    }
  /** `byAll`: by the whole in-sync set. */
  | {
      readonly kind: 'acknowledged';
      readonly shard: number;
      readonly epoch: number;
      readonly key: string;
      readonly value: number | undefined;
      readonly change?: MemberChange;
      readonly byAll: boolean;
      readonly offset: number;
    }
  | { readonly kind: 'read-began'; readonly id: number; readonly key: string }
  | {
      readonly kind: 'read';
      readonly id: number;
      readonly key: string;
      readonly value: number | undefined;
      readonly isUnderLease: boolean;
      /** If a near cache answered, or a replica for a hot key: the epoch of the primary that gave it the value. */
      readonly copyOf?: ShardEpoch;
      /** True if the reader asks only for read leases of the default length. */
      readonly hasDefaultLease?: boolean;
      /** The members of a collection. Only a read that ends at once reports them. */
      readonly members?: readonly string[];
    }
  /** A node has received LEASE.PUSHES on one of its connections, and has granted a read lease of `leaseMs`, which may be 0. */
  | {
      readonly kind: 'read-lease';
      readonly session: number;
      readonly read: number;
      readonly leaseMs: number;
      readonly monotonicMs: number;
    }
  /** A node has sent a push that replies may wait for. Its number is infinite if the connection is closed. */
  | {
      readonly kind: 'push-awaited';
      readonly session: number;
      readonly number: number;
      readonly key: string | undefined;
      readonly monotonicMs: number;
    }
  /** For the longest read lease, replies may wait for clients that the node cannot reach. */
  | { readonly kind: 'unknown-readers'; readonly monotonicMs: number }
  /** The reply to a change of this key, or of all keys, still waits for near caches. */
  | {
      readonly kind: 'reply-waits';
      readonly key: string | undefined;
      readonly sinceMs: number;
      readonly monotonicMs: number;
    }
  /** A client holds a read lease of at most `leaseMs`, and has had no hit for `idleMs`. */
  | { readonly kind: 'holds-read-lease'; readonly leaseMs: number; readonly idleMs: number }
  /** A client has received a push with `nolease`. */
  | { readonly kind: 'unleased-push'; readonly holdsLease: boolean }
  /** A client may load the key and fill it with this token, until `endsMs` on the node's clock. */
  | { readonly kind: 'granted'; readonly key: string; readonly token: string; readonly endsMs: number }
  /** A fill was accepted; it is executed like other writes. */
  | { readonly kind: 'filled'; readonly key: string; readonly token: string; readonly monotonicMs: number }
  /** A client waits for another one's load, at most until `endsMs`; then it is woken. */
  | {
      readonly kind: 'waits';
      readonly client: NodeId;
      readonly id: number;
      readonly shard: number;
      readonly epoch: number;
      readonly endsMs: number;
    }
  | { readonly kind: 'woken'; readonly client: NodeId; readonly id: number }
  /** A client changed the source, then the key was deleted. */
  | { readonly kind: 'invalidated'; readonly key: string; readonly version: number }
  /** The node's clock, and the shard and epoch of which it is primary, or 0. */
  | {
      readonly kind: 'clock';
      readonly monotonicMs: number;
      readonly shard: number;
      readonly epoch: number;
    }
  /** The contents of a copy, from time to time. */
  | {
      readonly kind: 'holds';
      readonly shard: number;
      readonly role: 'primary' | 'replica';
      /** It is primary and accepts writes. */
      readonly mayWrite: boolean;
      readonly entries: ReadonlyMap<string, number>;
      readonly collections: readonly Write[];
      /** Some did not fit into its memory. */
      readonly isPart: boolean;
      readonly held: { readonly epoch: number; readonly offset: number } | undefined;
    };
