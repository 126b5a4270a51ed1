/**
 * The mutants that only the simulator runs, and the list of mutants that no seed is required to detect.
 *
 * Most mutants here break the simulator's model of a node or client, not the product. They show that the checkers would
 * notice if the rule were missing from the design, but not that the product follows the rule. The exceptions are the
 * mutants of `LoadLeases` and `KnownHotKeys`, which are product classes. The mutants of src/cluster are in ../mutants.
 */

import { LoadLeases } from '#layers/store';
import type { Shard } from '#layers/topology';
import { KnownHotKeys } from '#src/engines/routing/cluster/known-hot-keys.pure.js';
import { always, type Mutants, clusterMutants as machineMutants, mutant } from '../mutants/mutants.js';
import type { HostClocks } from '../program.js';
import { Supervisors } from '../supervisors.js';
import { MapStore, type Write } from './map-store.js';
import { type NearConnection, NearReader } from './near/near-reader.js';
import { NodeTracking } from './near/node-tracking.js';
import { type LoadEffects, NodeLoadLeases } from './node-load-leases.js';
import { NodeService } from './node-service.js';

/** Records for each connection whether its read lease was valid when the client's timer last ran. */
const timers = new WeakMap<NearConnection, boolean>();
let timerMs = 0;

const nearMutants: Mutants = {
  'near-since-answer': mutant(
    'a read lease counts from the heartbeat, not from its answer',
    class extends NearReader {
      protected override answered(connection: NearConnection, _sentMs: number, count: number, nowMs: number) {
        super.answered(connection, nowMs, count, nowMs);
      }
    },
  ),
  'near-by-timer': mutant(
    'a client checks its read lease at each use',
    class extends NearReader {
      override tick(...args: Parameters<NearReader['tick']>) {
        super.tick(...args);
        for (const connection of this.connections)
          if (connection !== undefined) timers.set(connection, connection.lease.holds(timerMs));
      }

      protected override answered(...args: Parameters<NearReader['answered']>) {
        super.answered(...args);
        timers.set(args[0], true);
      }

      protected override holds({ connection }: { readonly connection: NearConnection }, nowMs: number) {
        timerMs = nowMs;
        return timers.get(connection) === true;
      }
    },
  ),
  'near-without-stamp': mutant(
    'a value that was deleted while it was decoded is not kept near',
    always(NearReader, 'stamp', Number.POSITIVE_INFINITY),
  ),
  'near-after-reconnect': mutant(
    'near values are dropped with their connection',
    always(NearReader, 'drop', undefined),
    class extends NearReader {
      protected override holds({ connection }: { readonly connection: NearConnection }, nowMs: number) {
        return this.connections[connection.node]?.lease.holds(nowMs) === true;
      }
    },
  ),
  'evicted-readers-untold': mutant(
    'readers are told when the tracking table has no room for their key',
    always(NodeTracking, 'tellEvicted', undefined),
  ),
  'epoch-untold': mutant(
    'at a new epoch clients drop all near values',
    always(NodeTracking, 'flush', undefined),
  ),
  'read-lease-by-wall-clock': mutant(
    'a node counts read leases on its monotonic clock',
    class extends NodeTracking {
      protected override now({ holderMs }: HostClocks) {
        return holderMs;
      }
    },
  ),
  'reads-granted-without-lease': mutant(
    'only a primary under its write lease grants read leases',
    always(NodeService, 'grantsReads', true),
  ),
  'hot-keys-known-for-ever': mutant(
    'a client reads hot keys from replicas only while their primary answers it',
    always(KnownHotKeys, 'mayReadReplicas', true),
  ),
};

const serviceMutants: Mutants = {
  'notice-for-silence': mutant(
    'a supervisor reports only a process that has exited, not one that does not respond',
    always(Supervisors, 'isProof', true),
  ),
  'nothing-deleted-by-one': mutant(
    'a delete of a missing key also waits for the in-sync set, since other nodes may have the key',
    class extends NodeService {
      protected override waitsForReplicas(...args: Parameters<NodeService['waitsForReplicas']>) {
        const findsNothing = args[2];
        return !findsNothing && super.waitsForReplicas(...args);
      }
    },
  ),
  'any-slot': mutant('a node serves the slots of its own shard', always(NodeService, 'serves', true)),
  'reads-never-end': mutant(
    'reads without the lease stop after maxStale',
    always(NodeService, 'isTooStale', false),
  ),
  'reads-unmarked': mutant(
    'the reply to a read without the lease says so',
    always(NodeService, 'saysLease', true),
  ),
  'late-slice': mutant(
    'a slice of a full sync is not older than the writes sent before it',
    class extends MapStore {
      override walk() {
        const walk = super.walk();
        let late: readonly Write[] | undefined = [];
        const next = () => {
          const slice = late;
          late = walk.next();
          return slice;
        };
        return { next, end: walk.end };
      }
    },
  ),
  'replica-keeps-members': mutant(
    'a replica removes the members that its primary has removed',
    class extends MapStore {
      override apply(write: Write) {
        super.apply(write.change ? { ...write, change: { ...write.change, removed: undefined } } : write);
      }
    },
  ),
  'sync-omits-members': mutant(
    'a full sync sends all members of a collection',
    class extends MapStore {
      override walk() {
        const { next, end } = super.walk();
        const shorten = (write: Write): Write =>
          write.members ? { ...write, members: write.members.slice(-1) } : write;
        return { next: () => next()?.map(shorten), end };
      }
    },
  ),
  'fills-without-token': mutant(
    'a fill needs a valid token',
    class extends LoadLeases {
      override fill(...args: Parameters<LoadLeases['fill']>) {
        super.fill(...args);
        return 'accepted' as const;
      }
    },
  ),
  'tokens-survive-epoch': mutant(
    'a new epoch voids all tokens',
    class extends LoadLeases {
      override serve() {}
    },
  ),
  'cut-off-fills': mutant(
    'a fill needs the write lease',
    class extends NodeLoadLeases {
      override fill(key: string, token: string, _: boolean, clocks: HostClocks, effects: LoadEffects) {
        return super.fill(key, token, true, clocks, effects);
      }
    },
  ),
  'delete-keeps-token': mutant(
    'a delete voids the token of its key, even if the key is missing',
    class extends NodeLoadLeases {
      override changed(key: string, isDelete: boolean, effects: LoadEffects) {
        if (!isDelete) super.changed(key, isDelete, effects);
      }
    },
  ),
  'load-lease-never-ends': mutant(
    'a load lease expires',
    class extends LoadLeases {
      override ask(...args: Parameters<LoadLeases['ask']>) {
        const options = args[5];
        args[5] = { ...options, leaseMs: 100 * options.leaseMs };
        return super.ask(...args);
      }
    },
  ),
  'waiters-of-epoch-forgotten': mutant(
    'a new epoch wakes clients that wait for a load',
    class extends NodeLoadLeases {
      override serve(shard: Shard | undefined) {
        super.serve(shard, { report: () => {}, say: () => {} });
      }
    },
  ),
};

export const clusterMutants: Mutants = { ...machineMutants, ...serviceMutants, ...nearMutants };

/**
 * The mutants that no seed is required to detect, each with the reason. All of them break production code, and a unit
 * test or a scenario detects each one. The exempt mutants of moves are listed in resize/resize-experiment.ts.
 */
export const UNNOTICED: Readonly<Record<string, string>> = {
  // These make the cluster slower or less available during faults, which no checker treats as a violation.
  'no-prevote': 'it only causes needless elections',
  'prevote-despite-leader': 'it only causes needless elections',
  'no-check-quorum': 'it only slows down the recovery from faults',
  'publish-without-asking': 'it only slows down the recovery from faults',
  'proposes-to-leader-only': 'it only slows down the recovery from faults',
  'renews-at-once': 'it only slows down the recovery from faults',
  'heartbeat-without-lease-extends': 'it only causes delays, and only while the network drops replies',
  'reports-wait': 'it only delays a failover',
  'failover-overtakes': 'it only turns a hand-over into a failover',
  'no-handover': 'it only adds the delay of one election',
  'deaf-counts-out':
    'it causes delays, and can make a shard restart with no data, which the guarantees allow',

  // The simulated cluster does not need these rules. Either another rule has the same effect, or the situation never occurs.
  'repeat-applies-twice': 'every change of the topology is conditional, so a repeated one is refused anyway',
  'proposal-of-any-term': 'every change of the topology is conditional, so a late one is refused anyway',
  'pending-outlives-term': 'the leader of the next term publishes its own value immediately',
  'any-cluster': 'the simulator has only one cluster',
  'duplicates-count': 'the simulator never copies a data directory',
  'leads-after-missed-recovery': 'only sim-recovery.long.test.ts recovers a cluster',
  'recovery-unannounced': 'only sim-recovery.long.test.ts recovers a cluster',
  'data-outlives-recovery': 'only sim-recovery.long.test.ts recovers a cluster',
  'replicas-stay': 'all nodes are running again when the faults have ended',
  'attach-chases': 'it matters only with slow round trips, which do not occur after the faults have ended',

  // These cause harm only when several events coincide, which almost never happens with random faults.
  'replaced-voters-count':
    'one voter must fail permanently, and a second one before the topology changes again',
  'no-voter-silence':
    'within two seconds, the voters must change, and a primary must lose its write lease and be replaced',
  'voter-wall-clock': 'the clocks of a majority of the voters must be set forward during one write lease',
  'voters-stay-together': 'a new voter must share a zone with another voter, as in about one seed of 300',
  'current-without-lease': 'a client must read from a replica that is cut off together with its primary',
  'current-when-received':
    'a client must read from a replica right after a pause, as in about one seed of 12,000',
  'counts-before-begun':
    "a delayed full sync must arrive 250 ms after the replica's next request to start replication",
  'unheard-in-epoch': 'a replica must be silent for several epochs, and then be promoted',
  'any-life-attaches': 'a message must be delayed until a node has restarted and completed a full sync',
  'hand-over-at-once': 'one replica must lag, and the successor must fail right after a hand-over',
  'hot-keys-known-for-ever': 'a client must be paused for 5 s, and then read right after a write',
};
