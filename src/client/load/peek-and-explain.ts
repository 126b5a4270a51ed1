import type { CacheContext } from '../cache-context.js';
import type { Answer, KeyPlace } from '../drivers/engine.js';
import { keyOf } from '../key-names.js';
import { noteUnreadable, readAnswer, unreadableError } from '../values/stored-value.js';
import { lookAt } from './key-read.js';

/** An entry of the cache. */
export interface Peeked<T = unknown> {
  /** Undefined if the entry records that nothing was found. */
  readonly value: T | undefined;
  readonly state: 'fresh' | 'stale';
  /** Fresh: ms until it becomes stale or expires, Infinity for never. Stale: ms since then. */
  readonly ms: number;
  /**
   * Early refreshes start between two and four times this many ms before the value becomes stale. It depends on how
   * long the value took to load and on its lifetime. 0: no early refresh.
   */
  readonly leadMs: number;
}

export interface Explanation {
  readonly key: string;
  /** The key with the prefix of the cache. */
  readonly name: string;
  readonly engine: string;
  readonly node: number;
  /** Undefined unless the cache is over a cluster. */
  readonly place: KeyPlace | undefined;
  readonly isNear: boolean;
  readonly isInvalidationPending: boolean;
  /** An Error: the node did not answer, or the serializer of this cache cannot read the entry. */
  readonly atNode: Peeked | 'nothing' | Error;
}

export async function peek(context: CacheContext, name: string): Promise<Peeked | undefined> {
  const answer = await lookAt(context, name);
  if (!answer.isThere) return undefined;
  const peeked = peekedOf(context, answer);
  if (peeked === undefined) noteUnreadable(context, keyOf(context, name), answer);
  return peeked;
}

export async function explain(
  context: CacheContext,
  name: string,
  isInvalidationPending: boolean,
): Promise<Explanation> {
  const { engine, near } = context;
  const key = keyOf(context, name);
  const describe = (answer: Answer): Explanation['atNode'] =>
    answer.isThere ? (peekedOf(context, answer) ?? unreadableError(context, key, answer)) : 'nothing';
  const atNode = await lookAt(context, name).then(describe, (error: Error) => error);
  return {
    key,
    name,
    engine: engine.description,
    node: engine.nodeOf(name),
    place: engine.cluster?.placeOf(name),
    isNear: near?.has(name) ?? false,
    isInvalidationPending,
    atNode,
  };
}

/** Undefined if this cache cannot read the entry. */
function peekedOf(context: CacheContext, answer: Answer): Peeked | undefined {
  const stored = readAnswer(context, answer);
  if (stored === undefined) return undefined;
  const { loadMs: leadMs, ms, status } = answer;
  return { value: stored.forReader(true), state: status === 'hit' ? 'fresh' : 'stale', ms, leadMs };
}
