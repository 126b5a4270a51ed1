/**
 * Creates a Redis driver that has its own connection to a Redis or Valkey server. The server reports changes through
 * CLIENT TRACKING. If it refuses that command or pushes nothing, the near cache stays empty and waiting readers poll (see
 * server-tracking.ts).
 */

import type { Argument } from '../../connection/command-encoder.js';
import type { Connection } from '../../connection/connection.js';
import { type ClientError, ReplyFailure } from '../../errors/errors.js';
import { createRandom } from '../../time/random.js';
import { hostTime } from '../../time/time-source.js';
import type { CommandSender } from '../command-sender.js';
import {
  addressOf,
  type DriverServer,
  forEachInvalidatedKey,
  openDriverConnection,
} from '../driver-connection.js';
import type { DriverFactory } from '../driver-factory.js';
import { type EngineListener, type EngineOptions, forwardingListener, UNTRACKED } from '../engine.js';
import { PING } from '../heartbeat.js';
import { HitConfirmer } from '../hit-confirmer.js';
import { tracksFromStart } from '../near-mode.js';
import { clusterConfirmCommands, precededBy, StandaloneConfirmCommands } from './confirm-commands.js';
import { EitherWaits, PolledWaits, PushedWaits } from './lease-waits.js';
import { OwnInvalidations } from './own-invalidations.js';
import { PushProbe } from './push-probe.js';
import { RedisDriver } from './redis-driver.js';
import { ServerTracking, SWAPDB_COUNT_COMMAND } from './server-tracking.js';
import type { TagTracker } from './tags/tag-invalidation.js';

const PING_DEADLINE_MS = 1_000;

/** The additional options for a node of a Redis Cluster. */
export interface RedisClusterNodeOptions {
  /** The tag tracker that all nodes of the cluster share. */
  readonly tags: TagTracker;
  /** The commands to send at the start of each new connection. */
  readonly setup: readonly (readonly Argument[])[];
  /** Called immediately before each command that has a key, so that the cluster router can send ASKING first. */
  readonly prepare: (key: string | Uint8Array, caller: CommandSender) => void;
  /**
   * Returns true while some commands must be preceded by ASKING. During that time, tracking cannot be enabled for an
   * individual read, so waiting readers have to poll.
   */
  readonly isPrepared: () => boolean;
}

export interface ConnectedRedis {
  readonly driver: RedisDriver;
  readonly connection: Connection;
}

/** Throws a ClientOptionsError if the connection options are invalid. */
export const createRedisDriver: DriverFactory = (server, options, listener, found) =>
  connectRedis(server, options, listener, {
    name: `${found.kind} ${found.version}`,
    isDirect: found.isDirect,
  }).driver;

export interface RedisServerInfo {
  /** The kind and version of the server, for use in messages. */
  readonly name: string;
  /** True if there is no proxy in front of the server, so that invalidations and replies arrive in order. */
  readonly isDirect?: boolean | undefined;
  /** Set if the server is a node of a cluster. */
  readonly cluster?: RedisClusterNodeOptions;
}

/** @throws {ClientOptionsError} If the connection options are invalid. */
export function connectRedis(
  server: DriverServer,
  options: EngineOptions,
  listener: EngineListener,
  { name, isDirect = false, cluster }: RedisServerInfo,
): ConnectedRedis {
  const { near, node = 0 } = options;
  const tracks = tracksFromStart(near);
  const time = server.time ?? hostTime;
  const address = addressOf(server);
  const onRefused = (error: ClientError, isNews: boolean): void => {
    driver.waits.changed(undefined);
    driver.tags.reported(undefined);
    confirmer?.reset();
    if (tracks && isNews) listener.onTrackingRefused?.(error, node);
  };
  // The server will not report the writes that it has executed before tracking began.
  const onGranted = (): void => own?.reset();
  const tracking = new ServerTracking(
    {
      tracks,
      node,
      address,
      time,
      isOfCluster: cluster !== undefined,
      probe: () => pushProbe,
      onRefused,
      onGranted,
    },
    listener,
  );
  const own = tracks
    ? new OwnInvalidations(() => {
        if (tracking.isGranted) tracking.revoke('a change made over this connection was not reported');
      })
    : undefined;
  const connectionListener: EngineListener = {
    ...forwardingListener(listener, (problem, of, at) => {
      own?.reset();
      if (problem === undefined) tracking.begin(connection);
      listener.onReachability(problem, of, at);
      if (problem === undefined) driver.connected();
      else driver.disconnected();
    }),
    onInvalidated: (key, of) => {
      if (key === undefined || !driver.tags.isTag(key)) listener.onInvalidated(key, of);
    },
    onTrusted: (sinceMs, of) => {
      if (tracking.isGranted && !driver.tags.isRereading) listener.onTrusted(sinceMs, of);
    },
  };
  const { connection } = openDriverConnection(server, options, connectionListener, {
    setup: cluster?.setup ?? [],
    onPush: ([what, keys]) => {
      if (what !== 'invalidate' || pushProbe.pushed(keys)) return;
      tracking.pushed(connection);
      forEachInvalidatedKey(keys, (key) => {
        driver.waits.changed(key);
        driver.tags.reported(key);
        confirmer?.invalidated(key);
      });
    },
    onBroken: () => confirmer?.reset(),
    heartbeat: SWAPDB_COUNT_COMMAND,
    hasMissed: (reply) => {
      // Hits in the near cache send no command that would show a new history.
      if (driver.history.current !== undefined) driver.history.update('');
      return tracking.hasSwapped(reply);
    },
    ...(own !== undefined && { isOwn: (keys) => pushProbe.pushed(keys) || own.isOwn(keys) }),
  });
  const onSwapped = (): void => {
    driver.tags.reported(undefined);
    confirmer?.invalidated(undefined);
  };
  const pushProbe: PushProbe = new PushProbe(connection, options.barriers?.prefix ?? '');
  const provePushes = async (key: string): Promise<boolean> => {
    await tracking.prove(connection, key);
    return tracking.isProven;
  };
  // With `tracks`, the server must track the key of every command. The probe comes first, because ASKING applies to the next one.
  const prepare = (key: string | Uint8Array): void => {
    if (tracks) void tracking.prove(connection, key);
    cluster?.prepare(key, connection);
  };
  const commands = cluster
    ? clusterConfirmCommands(connection, provePushes)
    : new StandaloneConfirmCommands(connection, provePushes, onSwapped);
  // A proxy may deliver a push after the reply to a later command. For a cluster, discovery.ts rules that out.
  const workingSet = isDirect || cluster !== undefined ? near.workingSet : undefined;
  const beforeConfirming = (key: string): void => driver.history.update(key);
  const confirmer =
    workingSet &&
    new HitConfirmer(connection, precededBy(beforeConfirming, commands), workingSet, node, time);
  // ASKING and CLIENT CACHING cannot both directly precede a command.
  const confirmerFor = (key: string, deadlineMs: number): HitConfirmer | undefined =>
    tracking.isGranted && cluster?.isPrepared() !== true && confirmer?.wants(key, deadlineMs)
      ? confirmer
      : undefined;
  // Redis sends the pushes of all earlier changes before any reply, even an error.
  const waitForPushes = async (): Promise<void> => {
    await connection.call(PING, { deadlineMs: PING_DEADLINE_MS }).catch((error) => {
      // A connection that has broken has already made the node untrusted.
      if (!(error instanceof ReplyFailure) && connection.state === 'ready') listener.onUntrusted(node);
    });
    await driver.tags.waitForRereads();
  };
  if (tracks) options.pushWaits?.add(waitForPushes);
  // A failed probe is handled asynchronously, so the replies right behind it must not count as tracked.
  const driverListener: EngineListener = {
    ...forwardingListener(listener, (...report) => listener.onReachability(...report)),
    stamp: (of) => (tracking.isProbing ? UNTRACKED : listener.stamp(of)),
  };
  const random = createRandom();
  const driver = new RedisDriver(
    {
      caller: connection,
      readsDirectly: true,
      // Behind a proxy, TIME may reach another server than the key. With `tracks`, a script must read a key again after writing it.
      hasPlainLeases: (isDirect || cluster !== undefined) && !tracks,
      time,
      description: `${name} at ${address}`,
      ...((tracks || cluster !== undefined) && { prepare }),
      tags: cluster?.tags,
      isCluster: cluster !== undefined,
      mayLag: cluster?.setup.some(([command]) => command === 'READONLY') === true,
      onHistoryChanged: () => {
        onSwapped();
        if (tracks) listener.onUntrusted(node);
      },
      own,
      confirmerFor,
      seesOtherKeys: () => (cluster === undefined ? isDirect : !cluster.isPrepared()),
      announce: (key, onTracked) => tracking.announce(connection, key, onTracked),
      ...(isDirect && { reportsInOrder: () => tracking.isGranted }),
      waits: (onWake, { look, track }) =>
        new EitherWaits(
          () => tracking.isGranted && (tracks || cluster?.isPrepared() !== true),
          new PushedWaits(time, onWake, tracks ? undefined : track),
          new PolledWaits(time, random, onWake, look),
        ),
      ready: () => connection.ready(),
      close: () => {
        options.pushWaits?.delete(waitForPushes);
        tracking.close();
        connection.close();
      },
    },
    options,
    tracks ? driverListener : listener,
  );
  return { driver: driver, connection };
}
