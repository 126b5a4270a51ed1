/**
 * The change stream of a connection to Redis or Valkey (see ../../changes/change-stream.ts). These servers grant no read leases,
 * because a DEL by another client waits for nobody. The stream gives one of the two other proofs:
 *
 *   confirmations   The server tracks only the reads that are announced, and each hit waits for confirm-commands.ts.
 *   pushes alone    The server tracks every key. It is trusted while it answers the heartbeat, and untrusted once it is silent.
 *
 * The pushes also wake the readers that wait for a load, and keep the known tags current, so a cache without a near cache has this
 * stream too. If the server refuses to track keys or pushes nothing, the near cache stays empty and waiting readers poll (see
 * server-tracking.ts).
 */
import type { Reply } from '../../../resp/index.js';
import {
  type ChangeSink,
  type ChangeStream,
  forEachInvalidatedKey,
  type Interest,
} from '../../changes/change-stream.js';
import { Heartbeat, PING } from '../../changes/heartbeat.js';
import { HitConfirmer } from '../../changes/hit-confirmer.js';
import type { Connection } from '../../connection/connection.js';
import { type ClientError, ReplyFailure } from '../../errors/errors.js';
import type { TimeSource } from '../../time/time-source.js';
import { clusterConfirmCommands, precededBy, StandaloneConfirmCommands } from './confirm-commands.js';
import { OwnInvalidations } from './own-invalidations.js';
import { PushProbe } from './push-probe.js';
import type { RedisDriver } from './redis-driver.js';
import { ServerTracking, SWAPDB_COUNT_COMMAND } from './server-tracking.js';

const PING_DEADLINE_MS = 1_000;

export interface RedisStreamOptions {
  readonly connection: Connection;
  /** This is a function because the driver needs the stream. */
  readonly driver: () => Pick<RedisDriver, 'waits' | 'tags' | 'history'>;
  readonly sink: ChangeSink;
  readonly interest: Interest | undefined;
  readonly node: number;
  readonly time: TimeSource;
  /** The server's address, for use in messages. */
  readonly address: string;
  /** The `prefix` option of the cache. */
  readonly prefix: string;
  readonly isOfCluster: boolean;
  /** False if a proxy may deliver a push after the reply to a later command. */
  readonly isInOrder: boolean;
}

export class RedisStream implements ChangeStream {
  /** True if the proof is pushes alone. */
  readonly tracksAll: boolean;
  readonly tracking: ServerTracking;
  readonly own: OwnInvalidations | undefined;
  readonly #options: RedisStreamOptions;
  readonly #probe: PushProbe;
  readonly #heartbeat: Heartbeat | undefined;
  readonly #confirmer: HitConfirmer | undefined;

  constructor(options: RedisStreamOptions) {
    const { connection, sink, interest, node, time, address, isOfCluster } = options;
    const tracks = interest?.trustsPushes === true;
    this.#options = options;
    this.tracksAll = tracks;
    this.#probe = new PushProbe(connection, options.prefix);
    this.tracking = new ServerTracking(
      {
        tracks,
        node,
        address,
        time,
        isOfCluster,
        probe: this.#probe,
        onRefused: (error, isNews) => this.#onRefused(error, isNews),
        // The server will not report the writes that it has executed before tracking began.
        onGranted: () => this.own?.reset(),
      },
      sink,
    );
    if (tracks) {
      this.own = new OwnInvalidations(() => {
        if (this.tracking.isGranted)
          this.tracking.revoke('a change made over this connection was not reported');
      });
      this.#heartbeat = new Heartbeat(connection, time, {
        command: SWAPDB_COUNT_COMMAND,
        onReply: (reply, sentMs) => this.#onHeartbeat(reply, sentMs),
        onLapse: () => sink.onUntrusted(node),
      });
    } else if (interest !== undefined && options.isInOrder) this.#confirmer = this.#createConfirmer(interest);
  }

  /** Call this for each read that could be announced. Returns undefined if its value will not be kept. */
  confirmerFor(key: string, deadlineMs: number): HitConfirmer | undefined {
    const confirmer = this.#confirmer;
    if (confirmer === undefined || !this.tracking.isGranted) return undefined;
    return this.#options.interest?.wants(key, false) && confirmer.prove(key, deadlineMs)
      ? confirmer
      : undefined;
  }

  connected(): void {
    this.own?.reset();
    this.#heartbeat?.start();
    this.tracking.begin(this.#options.connection);
  }

  disconnected(): void {
    this.own?.reset();
    this.#heartbeat?.stop();
    const { connection, sink, node } = this.#options;
    // Whoever closes a connection has dropped its values, and may have given the number of its node to another one.
    if (connection.state === 'closed') return;
    this.#confirmer?.reset();
    if (this.tracksAll) sink.onUntrusted(node);
  }

  pushed([, keys]: readonly Reply<string>[]): void {
    if (this.#probe.pushed(keys) || this.own?.isOwn(keys) === true) return;
    const { connection, sink, node } = this.#options;
    const { waits, tags } = this.#options.driver();
    this.tracking.pushed(connection);
    forEachInvalidatedKey(keys, (key) => {
      if (this.tracksAll && (key === undefined || !tags.isTag(key))) sink.onInvalidated(key, node);
      waits.changed(key);
      tags.reported(key);
      if (this.#confirmer === undefined) return;
      // The push may be for this connection's own load lease, which must not end the load.
      if (key === undefined) sink.onUntrusted(node);
      else sink.onUntracked(key);
    });
  }

  /** Call this when all keys may have changed without a push. */
  missedChanges(): void {
    const { driver, sink, interest, node } = this.#options;
    driver().tags.reported(undefined);
    if (interest !== undefined) sink.onUntrusted(node);
  }

  /** See `EngineOptions.pushWaits`. Redis sends the pushes of all earlier changes before any reply, even an error. */
  readonly waitForPushes = async (): Promise<void> => {
    const { connection, driver, sink, node } = this.#options;
    await connection.call(PING, { deadlineMs: PING_DEADLINE_MS }).catch((error) => {
      // A connection that has broken has already made the node untrusted.
      if (!(error instanceof ReplyFailure) && connection.state === 'ready') sink.onUntrusted(node);
    });
    await driver().tags.waitForRereads();
  };

  #createConfirmer(interest: Interest): HitConfirmer {
    const { connection, driver, isOfCluster } = this.#options;
    const provePushes = async (key: string): Promise<boolean> => {
      await this.tracking.prove(connection, key);
      return this.tracking.isProven;
    };
    const commands = isOfCluster
      ? clusterConfirmCommands(connection, provePushes)
      : new StandaloneConfirmCommands(connection, provePushes, () => this.missedChanges());
    const checkHistory = (key: string): void => driver().history.update(key);
    return new HitConfirmer({ ...this.#options, interest }, precededBy(checkHistory, commands));
  }

  #onHeartbeat(reply: Reply<unknown> | undefined, sentMs: number): void {
    const { sink, node } = this.#options;
    const { history, tags } = this.#options.driver();
    // Hits in the near cache send no command that would show a new history.
    if (history.current !== undefined) history.update('');
    if (this.tracking.hasSwapped(reply)) sink.onUntrusted(node);
    if (this.tracking.isGranted && !tags.isRereading) sink.onTrusted(sentMs, node);
  }

  #onRefused(error: ClientError, isNews: boolean): void {
    const { waits, tags } = this.#options.driver();
    waits.changed(undefined);
    tags.reported(undefined);
    this.#confirmer?.reset();
    if (this.tracksAll && isNews) this.#options.sink.onTrackingRefused?.(error, this.#options.node);
  }
}
