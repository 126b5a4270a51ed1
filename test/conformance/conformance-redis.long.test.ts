/** Runs the conformance suite on Redis and Valkey over our own connections. Existing clients have a file of their own. */
import { testOnRedis } from './on-redis.js';
import { ownConnections } from './redis-world.js';

testOnRedis({ 'our own connections': { make: ownConnections, tracks: true } });
