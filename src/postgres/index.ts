/**
 * The public exports of `nuthatch/postgres`. Every process follows the database, and one of them also reads its log.
 *
 *   in every process      reads/      what the application calls
 *                         pools/      turns the queries of a loader into dependencies, with the help of analysis/
 *                         queries/    answers the reads of a pool from the cache, and makes its writes wait
 *                         advice/     collects the changes of the schema that would save reloads
 *                         follower/   starts and stops the background work, gives each load the reader's catalog, and verifies hits
 *                         trust/      measures how far behind the cache is
 *                         election/   decides which process is the reader
 *   only in the reader    log/        turns changed rows into tags, and deletes those
 *   used by both sides    catalog/    the tables, and the tags of their rows
 *                         services/   the keys through which the processes coordinate, resets, and problems
 *                         database/   what a follower needs from PostgreSQL
 *                         pg/         everything that is specific to the package `pg`
 *   only in the command   setup/      the SQL that `nuthatch postgres setup` prints
 *
 * docs/internals/following-postgres.md follows a changed row through these folders.
 */
export type { DependsOn } from './catalog/dependencies.pure.js';
export { type FollowOptions, followPostgres } from './follow-postgres.js';
export type { ImpreciseQuery } from './pools/imprecise-queries.js';
export type { TrackOptions } from './pools/track-options.js';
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
