/**
 * Watches the keys that start with a prefix, and reports every change by any client. This feed is the source of the
 * `invalidate` event.
 *
 *   CLIENT TRACKING ON BCAST PREFIX prefix ──> push message `invalidate [keys]` ──> onChange(key)
 *   connected or reconnected ──> onChange(undefined), because earlier changes are unknown
 *
 * The feed opens a separate connection to each server, because it receives a message for every write. In a cluster, it
 * connects to the primaries. If a server refuses CLIENT TRACKING, the feed tries again from time to time. A server
 * that accepts the command but pushes nothing (see push-probe.ts) is reported like one that refuses it.
 *
 * On Redis and Valkey, each tag has its own key, which is created when the first value with that tag is stored.
 * Creating this key is not an invalidation, so the feed does not report it. Finding that out takes a read, so the change
 * of a tag may be reported after later changes of keys.
 */

import { forEachInvalidatedKey } from '../changes/change-stream.js';
import { Heartbeat, PING } from '../changes/heartbeat.js';
import { Connection } from '../connection/connection.js';
import { replyToString } from '../connection/reply-text.js';
import { utf8Text } from '../connection/string-decoders.js';
import { addressOf, type DriverServer } from '../drivers/driver-connection.js';
import { silentListener } from '../drivers/engine.js';
import { type CacheMemory, MemoryClient } from '../drivers/memory/cache-memory.js';
import { PushProbe } from '../drivers/redis/push-probe.js';
import { readTagState } from '../drivers/redis/tags/tag-format.js';
import { ClientError } from '../errors/errors.js';
import { isShortLivedTagName, isTagName } from '../keys/tag-names.pure.js';
import { hostTime } from '../time/time-source.js';
import { type FeedServers, PerServer } from './feed-servers.js';

/** Called with the name of a key that has changed, or with undefined if any key may have changed. */
export type Changed = (key: string | undefined) => void;

/** Called once for each server that refuses to report changes. */
export type FeedRefused = (error: ClientError) => void;

export interface ChangeFeed {
  close(): void;
}

export function changesOfServers(
  servers: FeedServers,
  prefix: string,
  onChange: Changed,
  onRefused: FeedRefused = () => {},
): ChangeFeed {
  const feeds = new PerServer((server) => changesOf(server, prefix, onChange, onRefused));
  const follow = (): void => void feeds.keep(servers.all);
  const unsubscribe = servers.onChange(follow);
  follow();
  return {
    close: () => {
      unsubscribe();
      feeds.close();
    },
  };
}

export function changesOfMemory(memory: CacheMemory, prefix: string, onChange: Changed): ChangeFeed {
  const onInvalidated = (key: string | undefined): void => {
    if (key === undefined || (key.startsWith(prefix) && !isHidden(key))) onChange(key);
  };
  const client = new MemoryClient({ ...silentListener, onInvalidated }, { tracks: true, node: 0 });
  memory.join(client);
  return { close: () => memory.leave(client) };
}

function changesOf(
  server: DriverServer,
  prefix: string,
  onChange: Changed,
  onRefused: FeedRefused,
): ChangeFeed {
  let isRefusalReported = false;
  const reportRefusal = (error: ClientError): void => {
    if (!isRefusalReported) onRefused(error);
    isRefusalReported = true;
  };
  const connection = new Connection({
    ...server,
    setup: [['CLIENT', 'TRACKING', 'ON', 'BCAST', ...(prefix === '' ? [] : ['PREFIX', prefix])]],
    onEvent: (event) => {
      heartbeat.stop();
      if (event.kind === 'broken' && event.error.code === 'SETUP_REFUSED') reportRefusal(event.error);
      if (event.kind !== 'ready') return;
      heartbeat.start();
      // The feed keeps no values, so it goes on if it cannot run the probe, for example as a user who may only read.
      testPushes().catch(() => {});
      onChange(undefined);
    },
    onPush: ([kind, keys]) => {
      if (kind === 'invalidate' && !probe.pushed(keys)) forEachInvalidatedKey(keys, onInvalidated);
    },
  });
  const probe: PushProbe = new PushProbe(connection, prefix);
  const testPushes = async (): Promise<void> => {
    const info = await connection.call(['INFO', 'server'], { decode: utf8Text });
    if (replyToString(info).includes('nuthatch_version:') || !(await probe.missesBroadcast())) return;
    const message = `The server at ${addressOf(server)} accepts CLIENT TRACKING, but has not reported the change of a test key, so the invalidate event will miss changes. Connect without a proxy, or use a server that sends invalidation messages.`;
    reportRefusal(new ClientError('UNSUPPORTED_SERVER', message));
  };
  const onInvalidated = (key: string | undefined): void => {
    if (key === undefined || !isTagName(key)) onChange(key);
    else if (!isHidden(key)) void isUnchanged(connection, key).then((isNew) => isNew || onChange(key));
  };
  // The heartbeat needs no callbacks, because an unanswered PING makes the connection close and reconnect by itself.
  const heartbeat = new Heartbeat(connection, server.time ?? hostTime, {
    command: PING,
    onReply: () => {},
    onLapse: () => {},
  });
  connection.connect();
  return connection;
}

/** nuthatch/postgres deletes short-lived tags all the time, and they affect only its own keys. */
function isHidden(key: string): boolean {
  return isTagName(key) && isShortLivedTagName(key);
}

/** Resolves to true if the tag exists and has never been deleted or expired. */
async function isUnchanged(connection: Connection, tag: string): Promise<boolean> {
  try {
    const text = await connection.call(['GET', tag], { decode: utf8Text });
    return typeof text === 'string' && readTagState(text)?.changedMs === 0;
  } catch {
    return false;
  }
}
