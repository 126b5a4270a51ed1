/** The engine over Redis and Valkey, over clients of others that an application brings. */
import { isFullRun } from '../harness/test-size.js';
import { testOnRedis } from './on-redis.js';
import { ioredisClients, nodeRedisClients } from './redis-world.js';

testOnRedis({
  ioredis: { make: ioredisClients, tracks: false },
  'node-redis, RESP3': { make: () => nodeRedisClients(3), tracks: false },
  ...(isFullRun && { 'node-redis, RESP2': { make: () => nodeRedisClients(2), tracks: false } }),
});
