/** The rules of read leases on demand. Those of src/cluster are in ../../mutants, and the others break the simulator's models. */
import { always, type Mutants, mutant } from '../../mutants/mutants.js';
import { readLeaseMutants, shortLeaseMutants } from '../../mutants/read-lease-mutants.js';
import { clusterMutants } from '../model-mutants.js';
import { NodeService } from '../node-service.js';
import { moveMutants } from '../resize/move-mutants.js';
import { type NearConnection, NearReader, type ReaderEffects } from './near-reader.js';
import { NodeTracking } from './node-tracking.js';
import { type Grant, OnDemandReader } from './on-demand-reader.js';

/** The keys whose pushes each reader has confirmed, but that it has not dropped yet. */
const undropped = new WeakMap<NearReader, string[]>();

export const onDemandMutants: Mutants = {
  ...shortLeaseMutants,
  // The other worlds check these rules with heartbeats only.
  'short-lease-without-drift': readLeaseMutants['read-lease-without-drift'],
  'short-lease-ends-with-connection': readLeaseMutants['closed-clients-forgotten'],
  'short-lease-of-former-epoch': readLeaseMutants['no-silence-of-epoch'],
  'short-lease-without-write-lease': clusterMutants['reads-granted-without-lease'],
  'short-lease-of-moved-slot': moveMutants['gain-without-wait'],

  'short-lease-since-reply': mutant(
    'a read lease counts from its request, not from the reply',
    class extends OnDemandReader {
      protected override extend(connection: NearConnection, grant: Grant, nowMs: number) {
        return super.extend(connection, { ...grant, sentMs: nowMs }, nowMs);
      }
    },
  ),
  'granted-length-ignored': mutant(
    'a read lease is as long as the node has granted, not as long as the client wants',
    class extends OnDemandReader {
      protected override extend(connection: NearConnection, grant: Grant, nowMs: number) {
        return super.extend(connection, { ...grant, leaseMs: Math.min(...this.lengthsMs) }, nowMs);
      }
    },
  ),
  'count-unchecked': mutant(
    'a client drops its values if the count of the node differs from its own',
    class extends OnDemandReader {
      protected override extend(connection: NearConnection, grant: Grant, nowMs: number) {
        if (grant.count !== undefined) connection.lease.resumeFrom(grant.count);
        return super.extend(connection, grant, nowMs);
      }
    },
  ),
  'nil-confirms': mutant(
    'the reply of a node without its write lease confirms no hit',
    class extends OnDemandReader {
      protected override extend(connection: NearConnection, grant: Grant, nowMs: number) {
        return grant.count === undefined || super.extend(connection, grant, nowMs);
      }
    },
  ),
  'hit-shares-earlier-request': mutant(
    'a hit without a read lease waits for a request that is sent after the read began',
    always(OnDemandReader, 'isConfirmedBy', true),
  ),
  'dropped-hit-served': mutant(
    'a hit that has waited is served only if its entry is still there',
    always(OnDemandReader, 'isStillKept', true),
  ),
  'confirms-before-dropping': mutant(
    'a client drops a key before it confirms the push',
    class extends NearReader {
      protected override invalidate(key: string) {
        undropped.set(this, [...(undropped.get(this) ?? []), key]);
      }

      override tick(...args: Parameters<NearReader['tick']>) {
        super.tick(...args);
        for (const key of undropped.get(this)?.splice(0) ?? []) super.invalidate(key);
      }
    },
  ),
  'kept-fill-untracked': mutant(
    'a node tracks the key of a fill with KEEP',
    always(NodeService, 'keepFilled', undefined),
  ),
  'pushed-value-untracked': mutant(
    'a node tracks the key of a value that it pushes',
    always(NodeTracking, 'keepPushed', undefined),
  ),
  'refused-fill-kept': mutant(
    'a client keeps a loaded value only if its fill is accepted',
    always(OnDemandReader, 'keepsFill', true),
  ),
  'idle-reader-renews': mutant(
    'only hits renew a read lease',
    class extends OnDemandReader {
      protected override keepAlive(connection: NearConnection, nowMs: number, effects: ReaderEffects) {
        if (connection.lease.holds(nowMs)) this.ask(connection, nowMs, effects);
        super.keepAlive(connection, nowMs, effects);
      }
    },
  ),
};
