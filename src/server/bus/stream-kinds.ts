/**
 * The kinds of streams between nodes, and their limits. Replication goes to a few nodes and may be as large as a value;
 * publications go to all nodes and may be lost. They share nothing, so neither fills the other's queue.
 */

import { MAX_KEY_BYTES, MAX_VALUE_BYTES } from '../../store/index.js';
import { MAX_TOPOLOGY_NODES } from '../../topology/index.js';
import type { StreamPurpose } from './handshake.js';

const KIB = 1024;
const MIB = 1024 * KIB;

export interface StreamKind {
  readonly purpose: StreamPurpose;
  /** In each direction. */
  readonly maxStreams: number;
  readonly maxMessageBytes: number;
  /** Per node. Beyond it new messages are dropped. */
  readonly maxQueuedBytes: number;
  /** Received bytes of incomplete messages, of all nodes. */
  readonly maxPartialBytes: number;
}

/** The largest write and the largest entry of a full sync in one batch. */
const MAX_REPLICATION_BYTES = 2 * (MAX_VALUE_BYTES + MAX_KEY_BYTES) + 2 * MIB;

export const REPLICATION: StreamKind = Object.freeze({
  purpose: 'replication',
  // A node has one primary or a few replicas, and some more for a while after role changes.
  maxStreams: 64,
  maxMessageBytes: MAX_REPLICATION_BYTES,
  // Several replication windows.
  maxQueuedBytes: 8 * MIB,
  // One message of the largest size.
  maxPartialBytes: MAX_REPLICATION_BYTES,
});

/** Channel and message. By default a subscriber with more unread data is closed. */
export const MAX_PUBLICATION_BYTES = 32 * MIB;
/** Publications of one turn are sent as one batch of up to this size. */
export const PUBLICATION_BATCH_BYTES = 64 * KIB;
/** A node drops received publications while more than this waits to be delivered to its subscribers. */
export const MAX_UNDELIVERED_BYTES = 16 * MIB;

export const PUBLICATIONS: StreamKind = Object.freeze({
  purpose: 'publications',
  maxStreams: MAX_TOPOLOGY_NODES,
  maxMessageBytes: MAX_PUBLICATION_BYTES + PUBLICATION_BATCH_BYTES,
  // About a tenth of a second at full speed.
  maxQueuedBytes: 16 * MIB,
  maxPartialBytes: 2 * (MAX_PUBLICATION_BYTES + PUBLICATION_BATCH_BYTES),
});
