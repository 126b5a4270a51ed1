/**
 * The engine for a Redis or Valkey server with a connection of its own. Changes are reported by CLIENT TRACKING; if the
 * server refuses that, nothing is kept near and waits poll: server-tracking.ts.
 */

import type { Argument } from '../../connection/command-encoder.js';
import type { Connection } from '../../connection/connection.js';
import type { ClientError } from '../../errors.js';
import { newRandom } from '../../random.js';
import type { EngineMaker } from '../../routing/server-kind.js';
import { hostTime } from '../../time.js';
import type { CommandSender } from '../command-sender.js';
import { addressOf, type EngineServer, openEngineConnection, tellInvalidated } from '../driver-connection.js';
import { type EngineHost, type EngineOptions, hostWithin } from '../engine.js';
import { EitherWaits } from '../lease-waits.js';
import { OwnInvalidations } from './own-invalidations.js';
import { PolledWaits } from './polled-waits.js';
import { PushedWaits } from './pushed-waits.js';
import { RedisEngine } from './redis-driver.js';
import { ServerTracking, SWAPS_QUESTION } from './server-tracking.js';
import type { TagStates } from './tags/tag-tracker.js';

/** What is special about a node of a cluster. */
export interface RedisNodeNeeds {
  readonly tags: TagStates;
  /** Commands that each new connection begins with. */
  readonly setup: readonly (readonly Argument[])[];
  /** Called right before each command about a key. */
  readonly prepare: (key: string | Uint8Array, caller: CommandSender) => void;
  /** Whether such commands come before some. Then a read cannot be tracked by itself, and waits poll. */
  readonly isPrepared: () => boolean;
}

export interface ConnectedRedis {
  readonly engine: RedisEngine;
  readonly connection: Connection;
}

/** Throws a ClientOptionsError. */
export const makeRedisEngine: EngineMaker = (server, options, host, found) =>
  connectRedis(server, options, host, `${found.kind} ${found.version}`, undefined, found.isDirect).engine;

/** `name`: for messages. `isDirect`: as in `FoundServer`. Throws a ClientOptionsError. */
export function connectRedis(
  server: EngineServer,
  options: EngineOptions,
  host: EngineHost,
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
    if (tracks) host.nearRefused?.(error, node);
  };
  const tracking = new ServerTracking({ tracks, node, address, time, refused }, host);
  const own = tracks
    ? new OwnInvalidations(() => {
        if (tracking.isGranted)
          tracking.revoke('it did not report a change that was made over this connection');
      })
    : undefined;
  const told: EngineHost = {
    ...hostWithin(host, (problem, of, at) => {
      own?.reset();
      if (problem === undefined) tracking.begin(connection);
      host.reachable(problem, of, at);
      if (problem === undefined) engine.connected();
      else engine.disconnected();
    }),
    invalidated: (key, of) => {
      if (key === undefined || !engine.tags.isTag(key)) host.invalidated(key, of);
    },
    sound: (sinceMs, of) => {
      if (tracking.isGranted && !engine.tags.isRereading) host.sound(sinceMs, of);
    },
  };
  const { connection } = openEngineConnection(server, options, told, {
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
  const random = newRandom();
  const engine = new RedisEngine(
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
