export type { ByKey } from './batch/by-key.js';
export { KeysFailed } from './batch/keys-failed.js';
export { Cache } from './cache.js';
export { DEFAULT_GROUP, type IncrementOptions, type LoadOptions, type ReadOptions } from './call-options.js';
export type { CacheConnection } from './connection/cache-connection.js';
export type { CacheSentinel } from './connection/cache-sentinel.js';
export type { Argument } from './connection/command-encoder.js';
export { type CallOptions, Connection, type ConnectionState } from './connection/connection.js';
export type { ConnectionEvent, ServerGreeting } from './connection/connection-event.js';
export type {
  ConnectionOptions,
  PasswordSource,
  ServerAddress,
  TlsOptions,
} from './connection/connection-options.js';
export { parseRedisUrl } from './connection/redis-url.js';
export { SentinelGroup } from './connection/sentinel-group.js';
export { utf8Text } from './connection/string-decoders.js';
export type { CacheNode, CacheOptions } from './create-cache.js';
export { createCache } from './create-cache.js';
export type { DriverServer as EngineServer } from './drivers/driver-connection.js';
export {
  type Answer,
  type AnswerStatus,
  type ClusterStats,
  type Engine,
  type EngineCluster,
  type EngineListener as EngineHost,
  type EngineOptions,
  type KeyPlace,
  type Payload,
  type ReadHandler as Reading,
  type ReadMode,
  returnAnswer as plainReading,
} from './drivers/engine.js';
export { CacheMemory, type CacheMemoryOptions } from './drivers/memory/cache-memory.js';
export { MemoryDriver as MemoryEngine } from './drivers/memory/memory-driver.js';
export { NuthatchDriver as NuthatchEngine } from './drivers/nuthatch/nuthatch-driver.js';
export { createRedisDriver as makeRedisEngine } from './drivers/redis/connect-redis.js';
export type {
  ExistingClient,
  GlideClient,
  IoredisClient,
  NodeRedisClient,
  NodeRedisCluster,
  NodeRedisSentinel,
} from './drivers/redis/existing-clients/existing-client.js';
export { createExistingClientDriver as redisEngineOver } from './drivers/redis/existing-clients/existing-client-driver.js';
export {
  ClientError,
  type ClientErrorCode,
  ClientOptionsError,
  clientErrors,
  InvalidationPending,
  LoadShed,
  ReplyFailure,
} from './errors.js';
export type { CacheEventName, CacheEvents, CacheListener } from './events.js';
export type { CacheRegion } from './invalidate/cache-region.js';
export type { RegionStats } from './invalidate/region.js';
export type { LoaderGroupOptions } from './limit/loader-group.js';
export type { LoaderOfMany, LoadManyContext } from './load/load-batch.js';
export type { LoadContext, Loader } from './load/load-request.js';
export type { Explanation, Peeked } from './load/peek-and-explain.js';
export type { CacheBehavior, NearCacheOptions } from './options.js';
export type { ClusterKind } from './routing/cluster/cluster-kind.js';
export {
  ClusterRouter as ClusterEngine,
  type ClusterRouterOptions as ClusterEngineOptions,
} from './routing/cluster/cluster-router.js';
export { redisCluster } from './routing/cluster/redis/redis-cluster.js';
export { DetectEngine } from './routing/detect-engine.js';
export {
  RingRouter as RoutedEngine,
  type RingRouterOptions as RoutedEngineOptions,
} from './routing/ring/ring-router.js';
export type { EngineMaker, EngineMakers, FoundServer } from './routing/server-kind.js';
export type { CacheStats, HotKeyStats } from './stats.js';
export type { CacheServer } from './storage/server-storage.js';
export { hostTime, type Timer, type TimeSource } from './time.js';
export { jsonSerializer, type Serializer } from './values/serializer.js';
export { structuredSerializer } from './values/structured-serializer.js';
