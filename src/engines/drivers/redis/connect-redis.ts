/** Creates a Redis driver that has its own connection to a Redis or Valkey server, and a change stream on it (redis-stream.ts). */

import type { Argument } from '../../connection/command-encoder.js';
import type { Connection } from '../../connection/connection.js';
import { createRandom } from '../../time/random.js';
import { hostTime } from '../../time/time-source.js';
import type { CommandSender } from '../command-sender.js';
import { addressOf, type DriverServer, openDriverConnection } from '../driver-connection.js';
import type { DriverFactory } from '../driver-factory.js';
import { type EngineListener, type EngineOptions, forwardingListener, UNTRACKED } from '../engine.js';
import { EitherWaits, PolledWaits, PushedWaits } from './lease-waits.js';
import { RedisDriver } from './redis-driver.js';
import { RedisStream } from './redis-stream.js';
import type { TagTracker } from './tags/tag-invalidation.js';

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
  const time = server.time ?? hostTime;
  const address = addressOf(server);
  const connectionListener = forwardingListener(listener, (problem, of, at) => {
    listener.onReachability(problem, of, at);
    if (problem === undefined) driver.connected();
    else driver.disconnected();
  });
  const { connection, stream } = openDriverConnection(server, connectionListener, {
    node,
    setup: cluster?.setup ?? [],
    createStream: (connection): RedisStream =>
      new RedisStream({
        connection,
        driver: () => driver,
        sink: listener,
        interest: near,
        node,
        time,
        address,
        prefix: options.barriers?.prefix ?? '',
        isOfCluster: cluster !== undefined,
        // For a cluster, discovery.ts rules out a proxy.
        isInOrder: isDirect || cluster !== undefined,
      }),
  });
  const { tracking, tracksAll: tracks } = stream;
  // With `tracks`, the server must track the key of every command. The probe comes first, because ASKING applies to the next one.
  const prepare = (key: string | Uint8Array): void => {
    if (tracks) void tracking.prove(connection, key);
    cluster?.prepare(key, connection);
  };
  if (tracks) options.pushWaits?.add(stream.waitForPushes);
  // A failed probe is handled asynchronously, so the replies right behind it must not count as tracked.
  const driverListener: EngineListener = {
    ...forwardingListener(listener, (...report) => listener.onReachability(...report)),
    stamp: (of) => (tracking.isProbing ? UNTRACKED : listener.stamp(of)),
  };
  const random = createRandom();
  const driver: RedisDriver = new RedisDriver(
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
      onHistoryChanged: () => stream.missedChanges(),
      own: stream.own,
      // ASKING and CLIENT CACHING cannot both directly precede a command.
      confirmerFor: (key, deadlineMs) =>
        cluster?.isPrepared() ? undefined : stream.confirmerFor(key, deadlineMs),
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
        options.pushWaits?.delete(stream.waitForPushes);
        tracking.close();
        connection.close();
      },
    },
    options,
    tracks ? driverListener : listener,
  );
  return { driver, connection };
}
