/**
 * Deletes a tag or a prefix on all shards of a Nuthatch cluster, even while slots move or primaries change. The call is
 * sent in rounds until fan-out.pure.ts says that it has reached all slots. After a round that leaves some slots:
 *
 * - If a shard has failed for a reason that a move does not explain, the call rejects.
 * - If the topology has changed, the next round starts immediately. The number of such rounds is limited.
 * - Otherwise, a primary has refused the call or lags behind. The call is retried for up to MAX_WRITE_PAUSE_MS.
 *
 * A node pushes each new version of its topology on the connection that also carries the call. The client therefore
 * knows the node's version before and after the call without sending another command.
 */
import { type Barriers, invalidateTagsBehind } from '../../drivers/barriers.js';
import type { InvalidationKind } from '../../drivers/invalidation-kind.pure.js';
import { isRefusedForNow, isReplicaNow, pauseBeforeRetry } from '../../drivers/nuthatch/retry-refused.js';
import { TagBatches } from '../../drivers/nuthatch/tag-batches.js';
import { ClientError, isDenied, isUncertain } from '../../errors/errors.js';
import type { TimeSource } from '../../time/time-source.js';
import type { AllPrimaries } from './all-primaries.js';
import type { ClusterMember } from './cluster-kind.js';
import type { ClusterRoutes, ClusterTopology } from './cluster-routes.pure.js';
import { FanOut, type FanOutReply, isSameEpoch } from './fan-out.pure.js';
import { isMoved } from './parse-redirection.js';
import { MAX_WRITE_PAUSE_MS } from './write-pauses.js';

/**
 * How many changes of the topology one call follows. The limit is low for tags, because the cache retries them anyway.
 */
const MAX_CHANGES_FOR_TAG = 3;
/** A long scan may see every step of a resize. Adding or removing one shard takes fewer steps per source than this. */
const MAX_CHANGES_FOR_PREFIX = 32;

export interface ShardFanOutOptions {
  readonly time: TimeSource;
  readonly barriers?: Barriers | undefined;
  readonly routes: ClusterRoutes;
  readonly primaries: AllPrimaries;
  /** Returns the current topology, or throws if it is unknown. */
  topology(): ClusterTopology;
  /** Fetches the topology from a node. It never rejects. */
  fetchTopology(node: number): Promise<void>;
}

type ShardCall = (primary: ClusterMember) => Promise<void>;

interface ShardFailure {
  readonly shard: number;
  readonly error: unknown;
  /** True if a move or a handover can explain the error, even before the client and the node have both learned of it. */
  readonly isTemporary: boolean;
}

export class ShardFanOut {
  /** The tags of a batch share one fan-out. */
  readonly tags: TagBatches;
  readonly #options: ShardFanOutOptions;

  constructor(options: ShardFanOutOptions) {
    this.#options = options;
    this.tags = new TagBatches(options.time, (...batch) => this.#invalidateTags(...batch));
  }

  /** Resolves to the number of deleted keys. It does not include the keys of scans that a move has interrupted. */
  async clear(prefix: string, deadlineMs: number): Promise<number> {
    let deleted = 0;
    await this.#run(MAX_CHANGES_FOR_PREFIX, deadlineMs, async (primary) => {
      const count = await primary.clear(prefix, deadlineMs);
      deleted += count;
    });
    return deleted;
  }

  /** The driver of each primary combines the tags into one command. */
  #invalidateTags(tags: readonly string[], kind: InvalidationKind, deadlineMs: number): Promise<void> {
    return invalidateTagsBehind(this.#options.barriers, tags, () =>
      this.#run(MAX_CHANGES_FOR_TAG, deadlineMs, async ({ engine }) => {
        await Promise.all(tags.map((tag) => engine.invalidateTag(tag, kind, deadlineMs)));
      }),
    );
  }

  async #run(maxChanges: number, deadlineMs: number, call: ShardCall): Promise<void> {
    const { time, routes, topology } = this.#options;
    const fanOut = new FanOut();
    let used = topology();
    let endMs: number | undefined;
    for (let changes = 0; ; ) {
      const { slotsVersion } = routes;
      const outcomes = await Promise.all(
        fanOut.shardsToCall(used).map((shard) => this.#callShard(shard, deadlineMs, call)),
      );
      const replies = outcomes.filter((outcome): outcome is FanOutReply => !('error' in outcome));
      fanOut.finishRound({ used, slotsVersion, replies }, topology());
      if (fanOut.isComplete) return;

      const failures = outcomes.filter((outcome) => 'error' in outcome);
      // A denial comes first, because the cache would keep retrying after the error of a shard that is down.
      const lasting =
        failures.find(({ error }) => isDenied(error)) ??
        failures.find(({ shard, isTemporary }) => !isTemporary && isSameEpoch(shard, used, topology()));
      if (lasting !== undefined) throw lasting.error;
      endMs ??= time.now() + Math.min(deadlineMs, MAX_WRITE_PAUSE_MS);
      const mayRetry = topology() !== used || (await pauseBeforeRetry(time, endMs));
      if (!mayRetry) throw failures[0]?.error ?? unsettled();
      if (topology() === used) continue;
      if (++changes > maxChanges) throw unsettled();
      used = topology();
      endMs = undefined;
    }
  }

  async #callShard(shard: number, deadlineMs: number, call: ShardCall): Promise<FanOutReply | ShardFailure> {
    const { routes, primaries, topology, fetchTopology } = this.#options;
    const { version } = topology();
    const primary = routes.shard(shard)?.primary;
    let versionBefore = version;
    let member: ClusterMember | undefined;
    try {
      return await primaries.call(primary, (node, number) =>
        node.send('always', deadlineMs, async () => {
          member = node.source;
          versionBefore = node.source.nuthatch?.topologyVersion ?? version;
          await call(node.source);
          const versionAfter = node.source.nuthatch?.topologyVersion ?? version;
          if (versionAfter > topology().version) await fetchTopology(number);
          return { shard, versionBefore, versionAfter };
        }),
      );
    } catch (error) {
      if (primary === undefined || !isReplicaNow(error)) return { shard, error, isTemporary: mayPass(error) };
      // A node that has handed its shard over knows its successor, even if its push has not arrived yet.
      await fetchTopology(primary);
      // The node may instead be a successor that did not know it yet, or an older fetch may have been in flight.
      const isTemporary =
        versionBefore < version || (member?.nuthatch?.topologyVersion ?? 0) > topology().version;
      return { shard, error, isTemporary };
    }
  }
}

/** Returns whether a move can cause this error, even before the client has learned of that move. */
function mayPass(error: unknown): boolean {
  return isRefusedForNow(error) || isMoved(error) || isUncertain(error);
}

function unsettled(): ClientError {
  const message =
    'The invalidation may have missed some keys, because the slots or the primaries of the cluster are still changing. Try again.';
  return new ClientError('NODE_DOWN', message, { mayHaveRun: true });
}
