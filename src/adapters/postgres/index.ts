/** The public exports of `nuthatch/postgres`. */
export type { DependsOn } from './dependencies.pure.js';
export type { FollowedExplanation } from './explain.js';
export { type FollowOptions, followPostgres } from './follow-postgres.js';
export type {
  FollowedCache,
  FollowedContext,
  FollowedManyContext,
  FollowedManyOptions,
  FollowedReadOptions,
  FollowedStats,
  ImpreciseQuery,
} from './followed-cache.js';
export type { TrackOptions } from './tracking/track-options.js';
