/**
 * Reports every change of keys with a prefix, by any client.
 *
 *   CLIENT TRACKING ON BCAST PREFIX prefix ──> push `invalidate [keys]` ──> changed(key)
 *   connected, also again ──> changed(undefined): earlier changes are not known
 *
 * Each server has a connection of its own for this, since it sends every write. In a cluster these are the primaries. A
 * server that refuses CLIENT TRACKING is asked again from time to time.
 *
 * On Redis and Valkey the key of a tag is also written when its first value is stored. That is not reported.
 */

import { Connection } from '../connection/connection.js';
import { utf8Text } from '../connection/string-decoders.js';
import { type DriverServer, tellInvalidated } from '../drivers/driver-connection.js';
import { silentListener } from '../drivers/engine.js';
import { Heartbeat, PING } from '../drivers/heartbeat.js';
import { type CacheMemory, MemoryClient } from '../drivers/memory/cache-memory.js';
import { readTagState } from '../drivers/redis/tags/tag-format.js';
import type { ClientError } from '../errors.js';
import { type FeedServers, PerServer } from '../routing/feed-servers.js';
import { isTagName } from '../tag-names.js';
import { hostTime } from '../time.js';

export type Changed = (key: string | undefined) => void;

/** Called once per server that does not report changes. */
export type FeedRefused = (error: ClientError) => void;

export interface ChangeFeed {
  close(): void;
}

export function changesOfServers(
  servers: FeedServers,
  prefix: string,
  changed: Changed,
  refused: FeedRefused = () => {},
): ChangeFeed {
  const feeds = new PerServer((server) => changesOf(server, prefix, changed, refused));
  const follow = (): void => void feeds.keep(servers.all);
  const leave = servers.onChange(follow);
  follow();
  return {
    close: () => {
      leave();
      feeds.close();
    },
  };
}

export function changesOfMemory(memory: CacheMemory, prefix: string, changed: Changed): ChangeFeed {
  const invalidated = (key: string | undefined): void => {
    if (key === undefined || key.startsWith(prefix)) changed(key);
  };
  const client = new MemoryClient({ ...silentListener, onInvalidated: invalidated }, true, 0);
  memory.join(client);
  return { close: () => memory.leave(client) };
}

function changesOf(server: DriverServer, prefix: string, changed: Changed, refused: FeedRefused): ChangeFeed {
  let isTold = false;
  const connection = new Connection({
    ...server,
    setup: [['CLIENT', 'TRACKING', 'ON', 'BCAST', ...(prefix === '' ? [] : ['PREFIX', prefix])]],
    onEvent: (event) => {
      heartbeat.stop();
      if (event.kind === 'broken' && event.error.code === 'SETUP_REFUSED' && !isTold) {
        isTold = true;
        refused(event.error);
      }
      if (event.kind !== 'ready') return;
      heartbeat.start();
      changed(undefined);
    },
    onPush: ([kind, keys]) => {
      if (kind === 'invalidate') tellInvalidated(keys, reported);
    },
  });
  const reported = (key: string | undefined): void => {
    if (key === undefined || !isTagName(key)) changed(key);
    else void isUnchanged(connection, key).then((isNew) => isNew || changed(key));
  };
  // When it lapses, the connection breaks by itself.
  const heartbeat = new Heartbeat(connection, server.time ?? hostTime, {
    question: PING,
    answered: () => {},
    lapsed: () => {},
  });
  connection.connect();
  return connection;
}

/** Whether the tag is in use, and was never deleted or expired. */
async function isUnchanged(connection: Connection, tag: string): Promise<boolean> {
  try {
    const text = await connection.call(['GET', tag], { decode: utf8Text });
    return typeof text === 'string' && readTagState(text)?.changedMs === 0;
  } catch {
    return false;
  }
}
