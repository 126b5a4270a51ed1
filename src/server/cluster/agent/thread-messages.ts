/**
 * The messages between the main thread and the agent's worker. For the memory that they share, see shared-state.ts.
 *
 *   MAIN                                  WORKER
 *     begin, recover, propose, release, lookUp, status ──>
 *     <───────────────────────── answer        to each question, by number
 *     security ─────────────────────────>      new secrets or TLS settings for the bus
 *     <──────────── started, or refused        once
 *     <────── topology, deadNodes, silent, log
 *     close ────────────────────────────>      the worker closes everything, answers and exits
 */
import type { LookupAddress } from 'node:dns';
import type { Claim, Outcome, RegisterRole } from '../../../cluster/index.js';
import type { NodeId, Refusal, Topology, TopologyChange, TopologyNode } from '../../../topology/index.js';
import type { BusStatus } from '../../bus/bus.js';
import type { BusSettings } from '../../bus/bus-security.js';
import type { PreparedExitNotice } from '../send-exit-notice.js';
import type { EntryWithEvent } from '../timeline.js';

export interface AgentHostOptions {
  /** The data directory. It is created if it does not exist. */
  readonly folder: string;
  /** The address at which clients and other nodes reach this node. */
  readonly host: string;
  /** The port for clients. */
  readonly port: number;
  /** Where the bus listens. Port 0 means any free port. */
  readonly bus: { readonly host: string; readonly port: number };
  readonly security: BusSettings;
  readonly zone: string;
  /** False for a witness, which only votes. */
  readonly holdsData: boolean;
  /** The bus addresses of other nodes, as HOST:PORT. */
  readonly seeds: readonly string[];
}

export interface WorkerData {
  readonly options: AgentHostOptions;
  readonly memory: SharedArrayBuffer;
}

/** What the agent reports to CLUSTER STATUS, and thereby to `nuthatch cluster status` and `doctor`. */
export interface AgentStatus {
  readonly role: RegisterRole;
  readonly term: number;
  readonly clusterId: string | undefined;
  /** It is 0 if this node knows no committed topology. */
  readonly committedVersion: number;
  /** It is greater than `committedVersion` while a change is in progress. */
  readonly acceptedVersion: number;
  /** All known nodes, starting with this one. */
  readonly members: readonly Claim[];
  /** The shard that this node may write, and for how long without a renewal. */
  readonly lease: { readonly shard: number; readonly epoch: number; readonly leftMs: number } | undefined;
  /** True while the main thread hangs. The agent then requests no write lease. */
  readonly isMainHung: boolean;
  /** Why the disk cannot be written, if so. The agent then grants nothing. */
  readonly diskProblem: string | undefined;
  /** `AgentHost` adds this field. */
  readonly bus?: BusStatus;
  /** The oldest entry comes first. */
  readonly timeline: readonly EntryWithEvent[];
}

export interface CloseOptions {
  /** If true, the other nodes are notified. Otherwise they detect the node's absence, as after a crash. */
  readonly leaves: boolean;
}

/** What each kind of question carries, and its answer. */
export interface Questions {
  readonly begin: { readonly asked: Topology; readonly answer: Refusal | undefined };
  readonly recover: { readonly asked: readonly NodeId[]; readonly answer: Refusal | undefined };
  readonly propose: { readonly asked: readonly TopologyChange[]; readonly answer: Outcome };
  readonly release: { readonly asked: undefined; readonly answer: undefined };
  /** The answer is empty if the lookup has failed. */
  readonly lookUp: { readonly asked: string; readonly answer: LookupAddress[] };
  readonly status: { readonly asked: undefined; readonly answer: AgentStatus };
  readonly close: { readonly asked: CloseOptions; readonly answer: undefined };
}

export type QuestionKind = keyof Questions;

export type Question = {
  readonly [K in QuestionKind]: {
    readonly kind: K;
    readonly number: number;
    readonly asked: Questions[K]['asked'];
  };
}[QuestionKind];

export type ToWorker = Question | { readonly kind: 'security'; readonly settings: BusSettings };

export type FromWorker =
  | { readonly kind: 'started'; readonly self: TopologyNode }
  | { readonly kind: 'refused'; readonly message: string; readonly code: string | undefined }
  | { readonly kind: 'answer'; readonly number: number; readonly answer: Questions[QuestionKind]['answer'] }
  | {
      readonly kind: 'topology';
      readonly topology: Topology;
      readonly exitNotice: PreparedExitNotice | undefined;
    }
  | { readonly kind: 'deadNodes'; readonly failed: readonly NodeId[]; readonly left: readonly NodeId[] }
  | { readonly kind: 'silent'; readonly node: NodeId }
  | { readonly kind: 'log'; readonly level: 'debug' | 'info' | 'warn' | 'error'; readonly message: string };

export type MessageHandlers<T extends { readonly kind: string }> = {
  readonly [K in T['kind']]: (message: Extract<T, { readonly kind: K }>) => void;
};
