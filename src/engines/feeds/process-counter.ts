/**
 * Counts the processes that share a loader group. Every process subscribes to the channel of the group, and asks the
 * server for the number of subscribers. Further channels show how many of them are busy (busy-periods.ts).
 *
 *   on connect      SUBSCRIBE to the channel, and PUBLISH "joined", which makes the other processes count again.
 *   to count        Send PUBSUB NUMSUB every ASK_MS, and also SOON_MS after a message.
 *   on waking       PUBLISH "busy", which makes the other busy processes count again.
 *   on NOPERM       Report it once, and subscribe again later, because the user may gain the permission.
 *   on disconnect   Ignore the count of this server until it is back.
 *
 * Both messages end with the time of the sender (shared-clock.pure.ts).
 *
 * If the network drops a connection silently, the server keeps its subscriptions, possibly for many minutes. Subscribing
 * again would then count this process twice. Each process therefore also subscribes to a channel of its own. After a
 * reconnect, it does not subscribe while that channel has a subscriber, because the old connection still represents it.
 *
 * With several servers, the highest count is used, because some processes may be unable to reach some servers. In a
 * cluster, all processes subscribe on the primary that owns the slot of the channel.
 *
 * The counter opens its own connections. A server disconnects a subscriber that has more than 32 MB of unread data, and
 * large values on a shared connection could reach that limit.
 */
import { randomUUID } from 'node:crypto';
import type { DriverServer } from '../drivers/driver-connection.js';
import type { ClientError } from '../errors/errors.js';
import type { TimeSource } from '../time/time-source.js';
import { Activity, PERIOD_MS } from './activity.pure.js';
import { type FeedServers, PerServer } from './feed-servers.js';
import { type CountedProcess, GroupSubscriber } from './group-subscriber.js';
import type { ProcessCounts } from './process-count-estimate.pure.js';
import { SharedClock } from './shared-clock.pure.js';

/** After a pause of this length, a process is certain to be idle. */
const FROZEN_MS = 2 * PERIOD_MS;

export interface ProcessCountListener {
  /** Called before each count. Returns true if this process has had hits since the last call, or has loads in progress. */
  isInUse(): boolean;
  /** @param isBusy True if this process is among the busy ones, and the others have had time to notice that. */
  onCount(channel: string, counts: ProcessCounts, isBusy: boolean): void;
  /** Called when this process reads again after it was idle or frozen. Earlier counts of busy processes are then invalid. */
  onWake(): void;
  /** Called when this process has been frozen for so long that it knows as little as a new one. */
  onThaw(): void;
  /** Called when a server has accepted a connection, before it has answered. */
  onReached?(): void;
  /** Called when no server is available to report a count. */
  onCountUnknown(): void;
  /** Called once per connection if a server refuses the subscription, for example because the user lacks the permission. */
  onRefused(error: ClientError): void;
}

export interface ProcessCounting {
  /** Keeps this process busy, or wakes it. Hits need not be recorded, because `isInUse` is polled. */
  recordRead(): void;
  close(): void;
}

export class ProcessCounter implements ProcessCounting {
  readonly #channels: readonly string[];
  readonly #listener: ProcessCountListener;
  readonly #process: CountedProcess;
  readonly #subscribers: PerServer<GroupSubscriber>;
  readonly #stopFollowing: () => void;
  /** The shared time of the last attempt to count, or Infinity if no server is available. */
  #attemptMs = Number.POSITIVE_INFINITY;

  constructor(
    servers: FeedServers,
    channels: readonly string[],
    listener: ProcessCountListener,
    time: TimeSource,
  ) {
    this.#channels = channels;
    this.#listener = listener;
    const clock = new SharedClock();
    this.#process = {
      own: { name: `${channels[0]}:${randomUUID()}`, wasUsed: false },
      activity: new Activity(),
      clock,
      sharedNow: () => clock.read(time.now(), time.wallMs?.() ?? 0),
      beforeCount: () => this.#beforeCount(),
      onChange: () => this.#reportCounts(),
      onReached: () => listener.onReached?.(),
      onRefused: listener.onRefused,
    };
    const create = (server: DriverServer) => new GroupSubscriber(server, channels, this.#process, time);
    this.#subscribers = new PerServer(create);
    const follow = (): void => {
      for (const subscriber of this.#subscribers.keep(servers.serversOf(channels))) subscriber.connect();
    };
    this.#stopFollowing = servers.onChange(follow);
    follow();
  }

  recordRead(): void {
    const { activity, sharedNow } = this.#process;
    if (!activity.recordRead(sharedNow())) return;
    this.#listener.onWake();
    for (const subscriber of this.#subscribers.values) subscriber.announceWaking();
  }

  close(): void {
    this.#stopFollowing();
    this.#subscribers.close();
  }

  #beforeCount(): void {
    const nowMs = this.#process.sharedNow();
    if (nowMs - this.#attemptMs > FROZEN_MS) this.#listener.onThaw();
    this.#attemptMs = nowMs;
    if (this.#listener.isInUse()) this.recordRead();
  }

  #reportCounts(): void {
    const counts = this.#subscribers.values.flatMap((each) => each.count ?? []);
    if (counts.length === 0) {
      this.#attemptMs = Number.POSITIVE_INFINITY;
      this.#listener.onCountUnknown();
      return;
    }
    const { activity, sharedNow } = this.#process;
    const isBusy = counts.some(({ askedMs }) => activity.hasBeenBusy(askedMs, sharedNow()));
    for (const channel of this.#channels) {
      const highest = (kind: keyof ProcessCounts): number =>
        Math.max(...counts.map(({ byChannel }) => byChannel.get(channel)?.[kind] ?? 0));
      this.#listener.onCount(channel, { all: highest('all'), busy: highest('busy') }, isBusy);
    }
  }
}
