/**
 * The connection of an engine, and what it reports to the engine's host:
 *
 *   ready       reachable; with `tracks` the heartbeat starts, and the server is sound from now on
 *   answered    sound up to the time when the heartbeat was sent, since earlier pushes have arrived
 *   lapsed      unsound: the server is silent, and pushes may be late
 *   broken      unreachable, and unsound: pushes are lost
 *   push        `invalidate [keys]`: invalidated; anything else is for the engine
 *
 * Nuthatch answers the heartbeat with the number of its pushes; if fewer or more have arrived, the node is unsound.
 * Cluster nodes without a write lease answer nil, and are unsound because others may change their keys. If the node
 * grants read leases, it is sound with the first of them, and never lapses: near values are hidden when a lease is over.
 * Without `tracks`, leases begin on demand: drivers/nuthatch/read-lease-heartbeat.ts.
 */
import type { Reply } from '../../resp/index.js';
import type { Argument } from '../connection/command-encoder.js';
import { Connection } from '../connection/connection.js';
import type { ConnectionEvent } from '../connection/connection-event.js';
import { type ConnectionOptions, connectionDefaults, serverText } from '../connection/connection-options.js';
import { hostTime } from '../time.js';
import { type EngineListener, type EngineOptions, mayUseNearCache } from './engine.js';
import { Heartbeat } from './heartbeat.js';
import { type LeaseReports, ReadLeaseHeartbeat } from './nuthatch/read-lease-heartbeat.js';

export type DriverServer = Omit<ConnectionOptions, 'setup' | 'onPush' | 'onEvent'>;

export interface EngineConnectionNeeds {
  readonly setup: readonly (readonly Argument[])[];
  /** See `ConnectionOptions`. */
  readonly optionalSetup?: readonly (readonly Argument[])[];
  /** Given if the server may grant read leases: the command that turns on invalidations for a lease on demand. */
  readonly tracking?: readonly Argument[];
  /** Called for an invalidation after the host. */
  readonly pushed: (items: readonly Reply<string>[]) => void;
  /** Command of the heartbeat, which answers the number of invalidations sent on this connection; nil: unknown. */
  readonly heartbeat: readonly Argument[];
  /** Whether the answer shows a change without an invalidation. Default: never. */
  readonly hasMissed?: (reply: Reply<unknown> | undefined) => boolean;
  /** Whether this connection has caused the invalidation itself. Default: never. */
  readonly isOwn?: (keys: Reply<string> | undefined) => boolean;
}

export interface EngineConnection {
  readonly connection: Connection;
  readonly leases: ReadLeaseHeartbeat;
}

export function openDriverConnection(
  server: DriverServer,
  options: EngineOptions,
  host: EngineListener,
  needs: EngineConnectionNeeds,
): EngineConnection {
  const { tracks, node = 0 } = options;
  const isOnDemand = !tracks && needs.tracking !== undefined && mayUseNearCache(options);
  const time = server.time ?? hostTime;
  let pushes = 0;
  const onEvent = (event: ConnectionEvent): void => {
    heartbeat.stop();
    leases.stop();
    if (event.kind === 'ready') {
      if (isOnDemand) host.onReadLeasesOffered?.(true, node);
      if (isOnDemand || (tracks && needs.tracking !== undefined)) leases.start();
      else if (tracks) startUnleased();
      host.onReachability(undefined, node, addressOf(server));
    } else if (event.kind === 'broken') {
      pushes = 0;
      if ((tracks || isOnDemand) && event.wasReady) host.onUntrusted(node);
      host.onReachability(event.error, node, addressOf(server));
    }
  };
  const onPush = (items: Reply<string>[]): void => {
    if ((tracks || isOnDemand) && items[0] === 'invalidate') {
      pushes++;
      if (needs.isOwn?.(items[1]) === true) return;
      tellInvalidated(items[1], (key) => host.onInvalidated(key, node));
      leases.pushed();
    }
    needs.pushed(items);
  };
  const onReached = (): void => host.onSocketConnected?.();
  const { setup, optionalSetup = [] } = needs;
  const connection = new Connection({ ...server, setup, optionalSetup, onReached, onEvent, onPush });
  const heartbeat = new Heartbeat(connection, time, {
    question: needs.heartbeat,
    answered: (reply, sentMs) => {
      if (typeof reply === 'number' && reply !== pushes) {
        pushes = reply;
        host.onUntrusted(node);
      }
      if (needs.hasMissed?.(reply) === true) host.onUntrusted(node);
      if (reply === null) host.onUntrusted(node);
      else host.onTrusted(sentMs, node);
    },
    lapsed: () => host.onUntrusted(node),
  });
  const startUnleased = (): void => {
    heartbeat.start();
    host.onTrusted(time.now(), node);
  };
  const reports: LeaseReports = {
    granted: (sentMs, untilMs) => host.onTrusted(sentMs, node, untilMs),
    lost: () => host.onUntrusted(node),
    refused: () => {
      if (isOnDemand) host.onReadLeasesOffered?.(false, node);
      else startUnleased();
    },
    takeNearReads: (most) => host.takeNearReads?.(node, most) ?? [],
  };
  const leases = new ReadLeaseHeartbeat(connection, time, reports, isOnDemand ? needs.tracking : undefined);
  connection.connect();
  return { connection, leases };
}

/** nil stands for all keys. */
export function tellInvalidated(keys: Reply<string> | undefined, told: (key?: string) => void): void {
  if (!Array.isArray(keys)) told(undefined);
  else for (const key of keys) told(String(key));
}

/** For messages, and for the ring: "10.0.0.1:6379", "[::1]:6379", "/run/redis.sock", or a group of Sentinels. */
export function addressOf({
  host = connectionDefaults.host,
  port = connectionDefaults.port,
  endpoint,
}: DriverServer): string {
  return endpoint?.name ?? serverText(host, port);
}
