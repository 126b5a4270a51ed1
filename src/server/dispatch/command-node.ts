/** What commands can use: their session, and through it these parts of the node. */

import type { Request } from '../../resp/index.js';
import type { Store } from '../../store/index.js';
import type { Acknowledgements } from '../acknowledgements/acknowledgements.js';
import type { DeleteDelays } from '../acknowledgements/delete-delays.js';
import type { AclLog } from '../acl/acl-log.js';
import type { UserTable } from '../acl/user-table.js';
import type { ClusterAdmin } from '../cluster/cluster-admin.js';
import type { ShardStore } from '../cluster/replication/shard-store.js';
import type { Gate } from '../cluster/serving/gate.js';
import type { AddressSpace } from '../config/address-space.js';
import type { Config } from '../config/config.js';
import type { Clock, Log, ResolvedNodeOptions } from '../config/options.js';
import type { Limits } from '../connection/limits.js';
import type { Outbox } from '../connection/outbox.js';
import type { Session } from '../connection/session.js';
import type { SessionTable } from '../connection/session-table.js';
import type { HotKeys } from '../keyspace/hot-key-sampler.js';
import type { Keyspace } from '../keyspace/keyspace.js';
import type { Leases } from '../keyspace/lease-sessions.js';
import type { NextValues } from '../keyspace/next-values.js';
import type { OpenCollections } from '../keyspace/open-collections.js';
import type { Tracking } from '../keyspace/tracking.js';
import type { Watches } from '../keyspace/watches.js';
import type { MemoryReturn } from '../memory-return.js';
import type { HostReport } from '../observe/host-report.js';
import type { Latency } from '../observe/latency.js';
import type { Monitors } from '../observe/monitors.js';
import type { RefusedWrites } from '../observe/refused-writes.js';
import type { Slowlog } from '../observe/slowlog.js';
import type { Stats } from '../observe/stats.js';
import type { PubSub } from '../pubsub/pubsub.js';
import type { Scripts } from '../scripts/scripts.js';
import type { Waits } from './blocked-clients.js';
import type { Command, CommandSet } from './command.js';
import type { Pauses } from './pauses.js';
import type { UnsupportedCalls } from './unsupported-calls.js';

/** Executes a request and writes its reply to `session.out`. `request` is reused afterwards. */
export type Handler = (session: CommandSession, request: Request) => void;

export type CommandSession = Session<CommandNode, Command>;

export interface CommandNode {
  readonly options: ResolvedNodeOptions;
  /** Unlike `options`, these include the passwords, secrets and certificates that were reloaded. */
  readonly currentOptions: ResolvedNodeOptions;
  readonly clock: Clock;
  readonly log: Log;
  logLevel: string;
  readonly runId: string;
  readonly nodeId: string;
  readonly shardId: string;
  readonly startedWallMs: number;
  readonly startedMs: number;
  readonly tickMs: number;
  readonly port: number;
  readonly commandCount: number;
  readonly keyCount: number;
  readonly config: Config;
  readonly addressSpace: AddressSpace;
  readonly users: UserTable;
  readonly aclLog: AclLog;
  readonly store: Store;
  readonly collections: OpenCollections;
  readonly memoryReturn: MemoryReturn;
  readonly keyspace: Keyspace;
  readonly watches: Watches;
  readonly tracking: Tracking;
  readonly leases: Leases;
  readonly nextValues: NextValues;
  readonly hotKeys: HotKeys;
  readonly pubsub: PubSub;
  readonly scripts: Scripts;
  readonly commands: CommandSet;
  readonly sessions: SessionTable<CommandSession>;
  readonly limits: Limits;
  readonly outbox: Outbox;
  readonly pauses: Pauses;
  readonly waits: Waits;
  readonly stats: Stats;
  readonly unsupportedCalls: UnsupportedCalls;
  readonly refusedWrites: RefusedWrites;
  hostReport(): HostReport;
  readonly monitors: Monitors;
  readonly slowlog: Slowlog;
  readonly latency: Latency;
  readonly acks: Acknowledgements;
  readonly deleteDelays: DeleteDelays;
  readonly current: Session | undefined;
  /** Undefined, as the next two, outside of a cluster. */
  readonly gate: Gate | undefined;
  readonly admin: ClusterAdmin | undefined;
  readonly shardStore: ShardStore | undefined;
  readonly modes: number;
  /** Wall ms up to which this event's time is attributed to commands. */
  markMs: number;
  /** By measured commands of this event. */
  measuredMs: number;
  beginEvent(session: Session | undefined): void;
  endEvent(): void;
  endRead(session: Session): void;
  accountExternalBytes(): void;
  refreshMeasuring(): void;
  resetStatistics(): void;
  setMaxMemory(bytes: number): void;
  requestShutdown(): void;
}
