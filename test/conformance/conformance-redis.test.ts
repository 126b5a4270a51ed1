/** The engine for Redis and Valkey with its own connections. test/long tests it with clients of the application. */
import { testOnRedis } from './on-redis.js';
import { ownConnections } from './redis-world.js';

testOnRedis({ 'our own connections': { make: ownConnections, tracks: true } });
