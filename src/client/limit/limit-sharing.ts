/**
 * The processes that use a loader group share its cap: each gets an equal part, which changes with their number.
 *
 * Caches of one process that have the same servers, prefix and groups count as one process. A development server, for
 * example, creates such a cache after every edit and never closes the earlier ones.
 *
 *   cache 1 ─┐
 *   cache 2 ─┼─> one queue for each group, limited to the share of the process
 *   cache 3 ─┘
 *      └─ only the newest open cache subscribes to the channels on which the processes count each other
 */
import type { CacheContext } from '../cache-context.js';
import { noteCacheError } from '../report-errors.js';
import type { FeedSources } from '../routing/feed-sources.js';
import type { LoaderGroup, LoadQueue } from './loader-group.js';
import { ProcessCountEstimate } from './process-count-estimate.pure.js';

const CHANNEL = 'nuthatch:group:';

/**
 * A hot reload may evaluate this module again, so its state is kept on the global object. Other versions of the library
 * may find it there: increase the number whenever `ProcessShare`, or a type that it uses, changes.
 */
const SHARES: unique symbol = Symbol.for('nuthatch.processShares.1');

/** What the caches that count as one process have in common. */
interface ProcessShare {
  /** By channel. */
  readonly groups: Map<string, { readonly queue: LoadQueue; readonly size: ProcessCountEstimate }>;
  /** The open caches, from the oldest to the newest. Each is a function that subscribes on its behalf. */
  readonly members: (() => { close(): void })[];
  /** The subscriptions of the newest member. */
  fleet: { close(): void } | undefined;
}

export class LimitSharing {
  #leave: (() => void) | undefined;

  constructor(context: CacheContext, { startFleet, fleetId }: FeedSources) {
    if (startFleet === undefined) return;
    const { prefix, time } = context;
    const groups = new Map<string, LoaderGroup>();
    for (const group of context.groups.values()) groups.set(CHANNEL + prefix + group.name, group);
    const id = JSON.stringify([fleetId, [...groups].map(([channel, { options }]) => [channel, options])]);
    const shares = ((globalThis as { [SHARES]?: Map<string, ProcessShare> })[SHARES] ??= new Map());
    const share: ProcessShare = shares.get(id) ?? { groups: new Map(), members: [], fleet: undefined };
    shares.set(id, share);
    for (const [channel, group] of groups) {
      const shared = share.groups.get(channel);
      if (shared !== undefined) group.queue = shared.queue;
      else
        share.groups.set(channel, {
          queue: group.queue,
          size: new ProcessCountEstimate(group.options.processes),
        });
    }
    const subscribe = (): { close(): void } =>
      startFleet([...groups.keys()], {
        heard: (channel, processes) => {
          const size = share.groups.get(channel)?.size;
          if (size?.heard(processes, time.now()) === true) groups.get(channel)?.setProcesses(size.size);
        },
        silence: () => {
          for (const { size } of share.groups.values()) size.silence();
        },
        refused: (error) => noteCacheError(context, 'fleet', undefined, error),
      });
    share.members.push(subscribe);
    subscribeNewest(share);
    this.#leave = () => {
      const index = share.members.indexOf(subscribe);
      share.members.splice(index, 1);
      if (index === share.members.length) subscribeNewest(share);
      if (share.members.length === 0) shares.delete(id);
    };
  }

  close(): void {
    this.#leave?.();
    this.#leave = undefined;
  }
}

/** The newest cache has the newest options, such as a corrected password. */
function subscribeNewest(share: ProcessShare): void {
  share.fleet?.close();
  share.fleet = share.members.at(-1)?.();
}
