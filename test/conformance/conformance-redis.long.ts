/** Runs the conformance suite on Redis and Valkey over our own connections. test/long covers existing clients. */
import { testOnRedis } from './on-redis.js';
import { ownConnections } from './redis-world.js';

testOnRedis({ 'our own connections': { make: ownConnections, tracks: true } });
