/**
 * Divides the concurrency limit of each loader group among the processes that use it. Every process gets an equal
 * share, which is adjusted when processes start or stop.
 *
 * Several caches in one process share a single limit if they have the same servers, prefix and groups. For example, a
 * development server may create a new cache after every edit and never close the previous ones.
 *
 *   cache 1 ─┐
 *   cache 2 ─┼─> one queue for each group, limited to the share of the process
 *   cache 3 ─┘
 *      └─ only the newest open cache subscribes to the channels on which the processes count each other
 */
import type { Reporter } from '../observe/reporter.js';
import type { FeedSources } from '../routing/feed-sources.js';
import type { TimeSource } from '../time/time-source.js';
import type { LoaderGroup, LoadQueue } from './loader-group.js';
import { ProcessCountEstimate } from './process-count-estimate.pure.js';

const CHANNEL = 'nuthatch:group:';

/**
 * A hot reload may evaluate this module again, so its state is kept on the global object. Other versions of the library
 * may find the state there. Increase the number in the symbol's name whenever you change `ProcessShare` or a type that
 * it uses.
 */
const SHARES: unique symbol = Symbol.for('nuthatch.processShares.1');

/** The state that is shared by the caches of one process that have the same servers, prefix and groups. */
interface ProcessShare {
  /** Maps the channel name of each loader group to the group's queue and its estimated number of processes. */
  readonly groups: Map<string, { readonly queue: LoadQueue; readonly size: ProcessCountEstimate }>;
  /** One function for each open cache, oldest first. Each function subscribes using its cache's connection. */
  readonly members: (() => { close(): void })[];
  /** The channel subscription, which the newest open cache holds. */
  fleet: { close(): void } | undefined;
}

export class LimitSharing {
  #leave: (() => void) | undefined;

  constructor(
    prefix: string,
    groupsByName: ReadonlyMap<string, LoaderGroup>,
    { startProcessCounter, serversId }: FeedSources,
    reporter: Reporter,
    time: TimeSource,
  ) {
    if (startProcessCounter === undefined) return;
    const groups = new Map<string, LoaderGroup>();
    for (const group of groupsByName.values()) groups.set(CHANNEL + prefix + group.name, group);
    const id = JSON.stringify([serversId, [...groups].map(([channel, { options }]) => [channel, options])]);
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
      startProcessCounter([...groups.keys()], {
        onCount: (channel, processes) => {
          const size = share.groups.get(channel)?.size;
          if (size?.recordCount(processes, time.now()) === true) groups.get(channel)?.setProcesses(size.size);
        },
        onCountUnknown: () => {
          for (const { size } of share.groups.values()) size.recordOutage();
        },
        onRefused: (error) => reporter.cacheError('fleet', undefined, error),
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

/** The newest cache subscribes because it has the latest options, such as a corrected password. */
function subscribeNewest(share: ProcessShare): void {
  share.fleet?.close();
  share.fleet = share.members.at(-1)?.();
}
