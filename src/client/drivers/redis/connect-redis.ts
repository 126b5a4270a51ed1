/**
 * The engine for a Redis or Valkey server with a connection of its own. Changes are reported by CLIENT TRACKING; if the
 * server refuses that, nothing is kept near and waits poll: server-tracking.ts.
 */

import type { Argument } from '../../connection/command-encoder.js';
import type { Connection } from '../../connection/connection.js';
import type { ClientError } from '../../errors.js';
import { createRandom } from '../../random.js';
import type { EngineMaker } from '../../routing/server-kind.js';
import { hostTime } from '../../time.js';
import type { CommandSender } from '../command-sender.js';
import { addressOf, type DriverServer, openDriverConnection, tellInvalidated } from '../driver-connection.js';
import { type EngineListener, type EngineOptions, forwardingListener } from '../engine.js';
import { EitherWaits } from '../lease-waits.js';
import { OwnInvalidations } from './own-invalidations.js';
import { PolledWaits } from './polled-waits.js';
import { PushedWaits } from './pushed-waits.js';
import { RedisDriver } from './redis-driver.js';
import { ServerTracking, SWAPS_QUESTION } from './server-tracking.js';
import type { TagTracker } from './tags/tag-tracker.js';

/** What is special about a node of a cluster. */
export interface RedisNodeNeeds {
  readonly tags: TagTracker;
  /** Commands that each new connection begins with. */
  readonly setup: readonly (readonly Argument[])[];
  /** Called right before each command about a key. */
  readonly prepare: (key: string | Uint8Array, caller: CommandSender) => void;
  /** Whether such commands come before some. Then a read cannot be tracked by itself, and waits poll. */
  readonly isPrepared: () => boolean;
}

export interface ConnectedRedis {
  readonly engine: RedisDriver;
  readonly connection: Connection;
}

/** Throws a ClientOptionsError. */
export const createRedisDriver: EngineMaker = (server, options, host, found) =>
  connectRedis(server, options, host, `${found.kind} ${found.version}`, undefined, found.isDirect).engine;

/** `name`: for messages. `isDirect`: as in `FoundServer`. Throws a ClientOptionsError. */
export function connectRedis(
  server: DriverServer,
  options: EngineOptions,
  host: EngineListener,
  name: string,
  needs?: RedisNodeNeeds,
  isDirect = false,
): ConnectedRedis {
  const { tracks, node = 0 } = options;
  const time = server.time ?? hostTime;
  const address = addressOf(server);
  const refused = (error: ClientError): void => {
    engine.waits.changed(undefined);
    engine.tags.reported(undefined);
    if (tracks) host.onTrackingRefused?.(error, node);
  };
  const tracking = new ServerTracking({ tracks, node, address, time, refused }, host);
  const own = tracks
    ? new OwnInvalidations(() => {
        if (tracking.isGranted)
          tracking.revoke('it did not report a change that was made over this connection');
      })
    : undefined;
  const told: EngineListener = {
    ...forwardingListener(host, (problem, of, at) => {
      own?.reset();
      if (problem === undefined) tracking.begin(connection);
      host.onReachability(problem, of, at);
      if (problem === undefined) engine.connected();
      else engine.disconnected();
    }),
    onInvalidated: (key, of) => {
      if (key === undefined || !engine.tags.isTag(key)) host.onInvalidated(key, of);
    },
    onTrusted: (sinceMs, of) => {
      if (tracking.isGranted && !engine.tags.isRereading) host.onTrusted(sinceMs, of);
    },
  };
  const { connection } = openDriverConnection(server, options, told, {
    setup: needs?.setup ?? [],
    pushed: ([what, keys]) => {
      if (what !== 'invalidate') return;
      tellInvalidated(keys, (key) => {
        engine.waits.changed(key);
        engine.tags.reported(key);
      });
    },
    heartbeat: SWAPS_QUESTION,
    hasMissed: (reply) => tracking.hasSwapped(reply),
    ...(own !== undefined && { isOwn: (keys) => own.isOwn(keys) }),
  });
  const random = createRandom();
  const engine = new RedisDriver(
    {
      caller: connection,
      readsDirectly: true,
      time,
      description: `${name} at ${address}`,
      ...(needs !== undefined && { prepare: (key) => needs.prepare(key, connection), tags: needs.tags }),
      own,
      announce: (granted) => tracking.announce(connection, granted),
      ...(isDirect && { reportsInOrder: () => tracking.isGranted }),
      waits: (woken, { look, track }) =>
        new EitherWaits(
          () => tracking.isGranted && (tracks || needs?.isPrepared() !== true),
          new PushedWaits(time, woken, tracks ? undefined : track),
          new PolledWaits(time, random, woken, look),
        ),
      ready: () => connection.ready(),
      close: () => connection.close(),
    },
    options,
    host,
  );
  return { engine, connection };
}
