/** The model test (model/model-test.ts) over the clients of other libraries, each with one server and with a cluster. */

import {
  ioredisLibrary,
  MAIN_LIBRARIES,
  nodeRedisLibrary,
  otherLibraries,
} from '../conformance/existing-clients.js';
import { missingRedis } from '../harness/servers.js';
import { isFullRun, sized } from '../harness/test-size.js';
import { redisEngine } from './engines.js';
import { testModel } from './model-test.js';

const RUNS = sized({ usual: 4, full: 12 });
const WITH_KEY_PREFIX = ['ioredis', 'ioredis 5', 'iovalkey', 'node-redis'];

const others = otherLibraries();
const skip =
  missingRedis() || (others === undefined && 'other libraries are missing: npm run tool -- install');
const libraries = { ioredis: ioredisLibrary(), 'node-redis': nodeRedisLibrary(), ...others };

for (const [name, { one, cluster }] of Object.entries(libraries)) {
  if (!isFullRun && !MAIN_LIBRARIES.includes(name)) continue;
  // node-redis 5.12 can hang for ever after a reset of its connection, also without a cache: see docs/reference/connections.md.
  const how = { hasKeyPrefix: WITH_KEY_PREFIX.includes(name), keepsConnections: name === 'node-redis 5' };
  testModel(name, () => redisEngine({ makeClient: one, ...how }), RUNS, skip);
  if (!isFullRun && name !== 'ioredis') continue;
  const startCluster = () => redisEngine({ isCluster: true, makeClient: cluster, ...how });
  testModel(`${name} with a cluster`, startCluster, RUNS, skip);
}
