/** Subscribes to the channels of the loader groups on one server, and counts their subscribers (see process-counter.ts). */
import { Connection } from '../connection/connection.js';
import type { ConnectionEvent } from '../connection/connection-event.js';
import { utf8Text } from '../connection/string-decoders.js';
import { DenialRetries } from '../drivers/denial-retries.js';
import type { DriverServer } from '../drivers/driver-connection.js';
import { ClientError, isDenied } from '../errors/errors.js';
import type { Timer, TimeSource } from '../time/time-source.js';
import { type Activity, periodAt } from './activity.pure.js';
import { BusyPeriods, channelsToCount, processCountsOf } from './busy-periods.js';
import type { ProcessCounts } from './process-count-estimate.pure.js';
import type { SharedClock } from './shared-clock.pure.js';
import { COUNTING_MESSAGE, SubscriberCounts } from './subscriber-counts.js';

/** The interval between two counts. A process that has exited without closing its cache is noticed within this time. */
const ASK_MS = 2_000;
const SOON_MS = 100;
const ANSWER_MS = 1_000;
const ANSWER = Object.freeze({ deadlineMs: ANSWER_MS, decode: utf8Text });
/** After a server has refused the subscriptions of busy-periods.ts, they are tried again after this time. */
const REFUSAL_MS = 600_000;
/** About this many processes announce that they have joined or woken, if all do so at once. */
const ANNOUNCERS = 32;
const MESSAGE = /^(joined|busy) (\d{1,15})$/;

/** The state of this process. It outlives each subscriber, because a former primary can become the primary again. */
export interface CountedProcess {
  /** The channel of this process. The ACL pattern that allows the channels of the groups covers its name too. */
  readonly own: { readonly name: string; wasUsed: boolean };
  readonly activity: Activity;
  readonly clock: SharedClock;
  sharedNow(): number;
  beforeCount(): void;
  onChange(): void;
  onReached(): void;
  onRefused(error: ClientError): void;
}

interface Count {
  /** The shared time at which the count was requested. */
  readonly askedMs: number;
  readonly byChannel: ReadonlyMap<string, ProcessCounts>;
}

export class GroupSubscriber {
  /** The latest count, or undefined while the server is unavailable. */
  count: Count | undefined;
  readonly #server: DriverServer;
  readonly #channels: readonly string[];
  readonly #process: CountedProcess;
  readonly #time: TimeSource;
  readonly #retries: DenialRetries;
  readonly #subscribers = new SubscriberCounts(ANSWER_MS);
  #connection: Connection;
  /** It is undefined while the connection is not ready. */
  #periods: BusyPeriods | undefined;
  /** False until this connection has subscribed to the channels of the groups. */
  #hasJoined = false;
  #refusedUntilMs = 0;
  #isWakingUnannounced = false;
  #timer: Timer | undefined;
  #isSoon = false;

  constructor(server: DriverServer, channels: readonly string[], process: CountedProcess, time: TimeSource) {
    this.#server = server;
    this.#channels = channels;
    this.#process = process;
    this.#time = time;
    this.#retries = new DenialRetries(time);
    this.#connection = this.#createConnection();
  }

  connect(): void {
    this.#connection.connect();
  }

  announceWaking(): void {
    this.#isWakingUnannounced = true;
    if (this.#hasJoined) this.#askIn(0);
  }

  close(): void {
    this.#connection.close();
  }

  #createConnection(): Connection {
    return new Connection({
      ...this.#server,
      onReached: this.#process.onReached,
      onEvent: (event) => this.#onConnectionEvent(event),
      onPush: ([kind, , message]) => {
        if (kind === 'message' && String(message) !== COUNTING_MESSAGE) this.#onMessage(String(message));
      },
    });
  }

  #onConnectionEvent({ kind }: ConnectionEvent): void {
    this.#timer?.cancel();
    this.#retries.reset();
    this.#isSoon = false;
    this.#hasJoined = false;
    this.#periods = undefined;
    if (kind === 'ready') {
      this.#periods = new BusyPeriods(this.#connection, this.#channels, ANSWER_MS);
      void this.#join(this.#process.own.wasUsed);
    } else if (this.count !== undefined) {
      this.count = undefined;
      this.#process.onChange();
    }
  }

  #onMessage(message: string): void {
    const { activity, clock, sharedNow } = this.#process;
    const [, kind, sentMs] = MESSAGE.exec(message) ?? [];
    if (sentMs !== undefined) clock.recordAnnouncement(Number(sentMs), this.#time.now());
    // The share of an idle process does not depend on how many others are busy.
    if (!this.#hasJoined || this.#isSoon || (kind === 'busy' && activity.isIdle(sharedNow()))) return;
    this.#askIn(SOON_MS);
  }

  /** @param mayBeCounted True if the server may still have the subscriptions of an earlier connection. */
  async #join(mayBeCounted: boolean): Promise<void> {
    const { own } = this.#process;
    let isCounted = mayBeCounted;
    try {
      isCounted &&= ((await this.#subscribers.count(this.#connection, [own.name])).get(own.name) ?? 0) > 0;
      if (isCounted) {
        this.#later(() => void this.#join(true), ASK_MS);
        await this.#count();
        return;
      }
      await Promise.all(this.#channels.map((channel) => this.#connection.subscribe(channel, ANSWER_MS)));
      own.wasUsed = true;
      // Counting also works for a user who may use only the channels of the groups.
      this.#connection.subscribe(own.name, ANSWER_MS).catch(() => {});
      this.#hasJoined = true;
      await this.#ask();
      await this.#announce('joined');
    } catch (error) {
      // If the connection was lost, this method runs again after the reconnect.
      if (this.#connection.state !== 'ready' || !(error instanceof ClientError)) return;
      const retry = (): void => void this.#join(isCounted);
      if (error.retryable) this.#later(retry, ASK_MS);
      else this.#onRefused(error, retry);
    }
  }

  #onRefused(error: ClientError, retry: () => void): void {
    const isRepeated = this.#retries.wasDenied;
    if (isDenied(error)) this.#retries.schedule(retry);
    if (!isRepeated) this.#process.onRefused(error);
  }

  #askIn(ms: number): void {
    this.#isSoon = ms <= SOON_MS;
    this.#later(() => void this.#ask().catch(() => {}), ms);
  }

  #later(run: () => void, ms: number): void {
    this.#timer?.cancel();
    this.#timer = this.#time.later(run, ms, false);
  }

  async #ask(): Promise<void> {
    // The connection may have broken or been closed since the timer was set.
    if (this.#connection.state !== 'ready') return;
    const { activity, sharedNow } = this.#process;
    this.#askIn(Math.ceil(activity.wakingForMs(sharedNow())) || ASK_MS);
    await this.#count();
  }

  async #count(): Promise<void> {
    const { activity, clock, sharedNow } = this.#process;
    this.#process.beforeCount();
    const askedMs = sharedNow();
    const period = periodAt(askedMs);
    const isDue = this.#isWakingUnannounced || clock.isAnnouncementDue(this.#time.now());
    const announces = isDue && !activity.isIdle(askedMs);
    if (announces) this.#isWakingUnannounced = false;
    await this.#renewPeriods(period);
    const channels = this.#channels;
    const subscribers = await this.#subscribers.count(
      this.#connection,
      channels.flatMap((one) => channelsToCount(one, period)),
    );
    const byChannel = new Map(channels.map((one) => [one, processCountsOf(subscribers, one, period)]));
    // A count that had to subscribe first can be overtaken by a later one.
    if (askedMs >= (this.count?.askedMs ?? 0)) this.count = { askedMs, byChannel };
    if (announces) this.#announce('busy').catch(() => {});
    this.#process.onChange();
  }

  async #renewPeriods(period: number): Promise<void> {
    const periods = this.#periods;
    if (periods === undefined || this.#time.now() < this.#refusedUntilMs) return;
    try {
      await periods.renew(period, this.#process.activity.lastPeriod);
      if (this.#hasJoined) await periods.startReporting();
    } catch (error) {
      if (!(error instanceof ClientError) || error.retryable || periods !== this.#periods) throw error;
      this.#refusedUntilMs = this.#time.now() + REFUSAL_MS;
      if (!periods.isReporting) return;
      // The others would take this process for idle. Without UNSUBSCRIBE, only a new connection can stop the reporting.
      this.#connection.close();
      this.#connection = this.#createConnection();
      this.#connection.connect();
    }
  }

  /** Each message reaches every process, so among many processes only a few send one. It makes all of them count again. */
  async #announce(kind: 'joined' | 'busy'): Promise<unknown> {
    const processes = this.count?.byChannel.get(this.#channels[0])?.all ?? 0;
    if (Math.random() * processes > ANNOUNCERS) return;
    const nowMs = Math.floor(this.#process.sharedNow());
    this.#process.clock.recordAnnouncement(nowMs, this.#time.now());
    return Promise.all(
      this.#channels.map((channel) =>
        this.#connection.call(['PUBLISH', channel, `${kind} ${nowMs}`], ANSWER),
      ),
    );
  }
}
