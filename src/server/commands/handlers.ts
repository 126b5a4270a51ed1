/** All handlers, by command. A missing or unknown name is a compile error. */

import type { Handlers } from '../dispatch/command.js';
import { hashHandlers } from './collections/hashes.js';
import { randomMemberHandlers } from './collections/random-members.js';
import { sortedRangeHandlers } from './collections/sorted-ranges.js';
import { sortedSetHandlers } from './collections/sorted-sets.js';
import { unsortedSetHandlers } from './collections/unsorted-sets.js';
import { barrierHandlers } from './data/barriers.js';
import { bitfieldHandlers } from './data/bitfield.js';
import { bitHandlers } from './data/bits.js';
import { counterHandlers } from './data/counters.js';
import { lifetimeHandlers } from './data/expiry.js';
import { numberHandlers } from './data/incr-decr.js';
import { keyHandlers } from './data/keys.js';
import { lcsHandlers } from './data/lcs.js';
import { leaseHandlers } from './data/leases.js';
import { markHandlers } from './data/marks.js';
import { memoryUsageHandlers, objectHandlers } from './data/object.js';
import { scanHandlers } from './data/scan.js';
import { setHandlers } from './data/set.js';
import { stringHandlers } from './data/strings.js';
import { tagHandlers } from './data/tags.js';
import { aclHandlers } from './server/acl.js';
import { clientHandlers } from './server/client.js';
import { clientTrackingHandlers } from './server/client-tracking.js';
import { clusterHandlers } from './server/cluster.js';
import { clusterAdminHandlers } from './server/cluster-admin.js';
import { commandHandlers } from './server/command.js';
import { configHandlers } from './server/config.js';
import { connectionHandlers } from './server/connection.js';
import { latencyHandlers, memoryHandlers, slowlogHandlers } from './server/diagnostics.js';
import { helpHandlers } from './server/help.js';
import { hotKeyHandlers } from './server/hotkeys.js';
import { nearCacheHandlers } from './server/near-cache.js';
import { pubsubHandlers, pubsubSubcommandHandlers } from './server/pubsub.js';
import { replicationHandlers } from './server/replication.js';
import { scriptHandlers } from './server/scripts.js';
import { functionHandlers, serverHandlers } from './server/server.js';
import { transactionHandlers } from './server/transactions.js';

export const handlers: Handlers = {
  ...stringHandlers,
  ...setHandlers,
  ...numberHandlers,
  ...bitHandlers,
  ...bitfieldHandlers,
  ...hashHandlers,
  ...unsortedSetHandlers,
  ...randomMemberHandlers,
  ...sortedSetHandlers,
  ...sortedRangeHandlers,
  ...lifetimeHandlers,
  ...keyHandlers,
  ...scanHandlers,
  ...lcsHandlers,
  ...leaseHandlers,
  ...tagHandlers,
  ...barrierHandlers,
  ...markHandlers,
  ...counterHandlers,
  ...objectHandlers,
  ...memoryUsageHandlers,
  ...connectionHandlers,
  ...clientHandlers,
  ...clientTrackingHandlers,
  ...nearCacheHandlers,
  ...pubsubHandlers,
  ...pubsubSubcommandHandlers,
  ...transactionHandlers,
  ...configHandlers,
  ...commandHandlers,
  ...serverHandlers,
  ...replicationHandlers,
  ...aclHandlers,
  ...scriptHandlers,
  ...functionHandlers,
  ...slowlogHandlers,
  ...latencyHandlers,
  ...memoryHandlers,
  ...hotKeyHandlers,
  ...clusterHandlers,
  ...clusterAdminHandlers,
  ...helpHandlers([
    'acl|help',
    'client|help',
    'cluster|help',
    'command|help',
    'config|help',
    'function|help',
    'hotkeys|help',
    'latency|help',
    'memory|help',
    'pubsub|help',
    'script|help',
    'slowlog|help',
  ]),
};
