/** Answers a call at once from the memory of this process, without taking a turn on its connection. */
import { currentLoader } from '../../client/adapter-api.js';
import { atIterationEnd } from '../../engines/index.js';
import { onDelivery } from '../pools/query-contexts.js';
import type { SessionFacts } from '../pools/session-facts.js';
import * as reasons from '../queries/pass-reasons.pure.js';
import { internalsOf } from './pg-internals.js';
import { sentValues } from './pg-values.js';
import { replayKept } from './result-templates.js';
import type { QueryConfig, TrackedClient } from './tracked-client.js';

/** A hit in memory needs no I/O, so a loop of queries would otherwise block timers, sockets and its own invalidation. */
const HITS_PER_YIELD = 64;
const NO_CONFIG: QueryConfig = {};

let hits = 0;

/** Call this once for each hit. If it returns true, answer the hit at the end of this iteration of the event loop. */
export function isYieldDue(): boolean {
  return ++hits % HITS_PER_YIELD === 0;
}

/** Returns why a call cannot use the cache, whatever state its connection is in. */
export function obstacleOf(
  tracked: TrackedClient,
  { name, rows, portal, binary, types, submit }: QueryConfig,
  values: unknown,
  text: string,
): reasons.Pass | undefined {
  // A loader must not store a value that is built from a result which is about to be invalidated.
  if (currentLoader() !== undefined) return reasons.LOADER;
  if (tracked.source.altersStatements) return reasons.ALTERED;
  // A hit would not prepare the statement, which the application may later run by its name alone.
  const isUnprepared = name && tracked.textOf({ name }) !== text;
  const isSpecial = submit || rows || portal || binary || internalsOf(tracked.client).binary;
  const isOdd = Array.isArray(types) || (values && !Array.isArray(values));
  return isUnprepared || isSpecial || isOdd ? reasons.CALL : undefined;
}

/**
 * Returns the arguments for the callback of a call, or undefined unless its result is in memory.
 *
 * @param given The arguments of `query`.
 * @param sessionOf Returns the session in which the query would run, if that is certain.
 */
export function recall(
  tracked: TrackedClient,
  [first, second]: readonly unknown[],
  sessionOf: (tracked: TrackedClient) => SessionFacts | undefined,
): unknown[] | undefined {
  const { client, source, own } = tracked;
  const { cache } = source;
  const config = typeof first === 'object' && first !== null ? (first as QueryConfig) : NO_CONFIG;
  const text = typeof first === 'string' ? first : config.text;
  const read = typeof text === 'string' ? cache?.statements.readOf(text) : undefined;
  if (read === undefined || !cache?.mayRecall(read)) return undefined;
  const values = (typeof second !== 'function' && second) || config.values;
  const session = obstacleOf(tracked, config, values, read.text) ? undefined : sessionOf(tracked);
  // Converting a parameter can run code of the application, which must not happen twice.
  if (session === undefined || (values as unknown[] | undefined)?.some(hasOwnConversion)) return undefined;
  const sent = sentValues(client, (values as unknown[] | undefined) || []);
  const result = sent && cache.recall(read, JSON.stringify(sent), source, session);
  return result && replayKept(client, config, result, own.resultClasses);
}

/** Returns the session of a connection, if that is known, and a read would run at once and outside of a transaction. */
export function idleSessionOf(tracked: TrackedClient): SessionFacts | undefined {
  return tracked.isReady && !tracked.isInTransaction ? tracked.caching.session : undefined;
}

/** Returns what `query` returns for a call without a callback. */
export function promiseOf([error, result]: readonly unknown[]): Promise<unknown> {
  if (error) return Promise.reject(error);
  if (isYieldDue()) return new Promise((resolve) => atIterationEnd(() => resolve(result)));
  // A loader may receive this result through a batcher, and must not take it for that of a query.
  onDelivery(0);
  return Promise.resolve(result);
}

function hasOwnConversion(value: unknown): boolean {
  if (typeof value !== 'object' || value === null || value instanceof Date) return false;
  return Array.isArray(value) ? value.some(hasOwnConversion) : !ArrayBuffer.isView(value);
}
