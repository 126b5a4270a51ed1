/**
 * The public exports of `nuthatch/postgres`. Every process follows the database, and one of them also reads its log.
 *
 * docs/internals/following-postgres.md lists the folders, and follows a changed row through them.
 */
export type { DependsOn } from './catalog/dependencies.pure.js';
export { type FollowOptions, followPostgres } from './follow-postgres.js';
export type { ImpreciseQuery } from './pools/imprecise-queries.js';
export type { TrackOptions } from './pools/track-options.js';
export type { BlockingStatement } from './queries/reaches.js';
export type { CachedStatement } from './queries/statements.js';
export type { FollowedExplanation } from './reads/explain.js';
export type {
  FollowedCache,
  FollowedContext,
  FollowedManyContext,
  FollowedManyOptions,
  FollowedReadOptions,
  FollowedStats,
} from './reads/followed-cache.js';
