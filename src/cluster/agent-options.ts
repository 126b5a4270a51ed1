/** The options, messages and disk state of the agent. */
import type { RandomSource } from '../base/index.js';
import type { Topology, TopologyChange, TopologyDiff, TopologyNode } from '../topology/index.js';
import type { RegisterDisk, RegisterMessage } from './consensus/messages.js';
import type { ExpiryReport } from './failover/expired-grants.js';
import type { PlanOptions } from './failover/planner-inputs.js';
import type { LeaseMessage } from './lease/messages.js';
import type { SwimMessage } from './membership/messages.js';
import type { Outbox } from './step.js';

export type AgentMessage =
  | SwimMessage
  | RegisterMessage<Topology, TopologyChange, TopologyDiff, ExpiryReport>
  | LeaseMessage;

export type AgentState = RegisterDisk<Topology>;

export type AgentOutbox = Outbox<AgentMessage, AgentState>;

export interface ClockReading {
  readonly monotonicMs: number;
  readonly wallMs: number;
}

export interface AgentOptions {
  readonly self: TopologyNode;
  /** From the disk; undefined at the first start. */
  readonly saved: AgentState | undefined;
  readonly random: RandomSource;
  /** HOST:PORT of the buses of other nodes. */
  readonly seeds: readonly string[];
  readonly plan?: Partial<PlanOptions>;
}
