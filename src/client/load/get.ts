/**
 * `get`: reads a fresh value, or one within `staleWhileRevalidate`, and never loads. Costs one object besides the
 * caller's promise.
 */
import type { StartedCall } from '../batch/batch-windows.js';
import { type CacheContext, mayEnterNear } from '../cache-context.js';
import type { ResolvedLoadOptions } from '../call-options.js';
import { type Answer, UNTRACKED } from '../drivers/engine.js';
import { checkKey, keyOf } from '../key-names.js';
import { noteUnreadable, readAnswer, type Stored } from '../values/stored-value.js';
import { KeyRead, noteReadError } from './key-read.js';

export function readWithoutLoading(
  context: CacheContext,
  name: string,
  options: ResolvedLoadOptions,
): Promise<unknown> {
  if (context.isPending(name)) return Promise.resolve(undefined);
  return new StoredRead(context, name, options).start();
}

class StoredRead extends KeyRead<unknown> {
  readonly #options: ResolvedLoadOptions;
  readonly #sentMs: number;

  constructor(context: CacheContext, name: string, options: ResolvedLoadOptions) {
    super(context, name, 'look');
    this.#options = options;
    this.#sentMs = context.near?.askedAt(name) ?? 0;
  }

  onAnswer(answer: Answer): unknown {
    const { counts } = this.context;
    const isHit = answer.status === 'hit';
    if (!isHit && !(answer.isThere && answer.ms < this.#options.staleWhileRevalidateMs)) {
      counts.misses++;
      return undefined;
    }
    const stored = readAnswer(this.context, answer);
    if (stored === undefined) {
      counts.misses++;
      noteUnreadable(this.context, keyOf(this.context, this.name), answer);
      return undefined;
    }
    if (isHit) {
      counts.hits++;
      enterNear(this.context, this.name, stored, answer, this.#sentMs, this.#options);
    } else counts.staleHits++;
    return stored.forReader(true);
  }

  protected unanswered(error: unknown): undefined {
    noteReadError(this.context, this.name, error);
    return undefined;
  }
}

/** Values from a node without a write lease are not kept: their changes may not be reported. */
export function enterNear(
  context: CacheContext,
  name: string,
  stored: Stored,
  { ms: freshMs, loadMs, node, ticket, staleMs, valueBytes }: Answer,
  sentMs: number,
  { earlyRefresh: refreshes }: ResolvedLoadOptions,
): void {
  const { near } = context;
  if (near === undefined || staleMs !== undefined || !near.keeps(name, valueBytes)) return;
  if (ticket === UNTRACKED || !mayEnterNear(context, name)) return;
  near.enterRead(name, stored, { node, sentMs, freshMs, loadMs, refreshes }, ticket);
}

/** `getMany`: reads the keys in windows, so that a long list does not fill the connection. */
export async function readInWindows<T>(
  { batches }: CacheContext,
  prefix: string,
  keys: readonly string[],
  read: (key: string) => Promise<T>,
): Promise<T[]> {
  if (keys.length <= batches.window.keys) return Promise.all(keys.map(read));
  const values = new Array<T>(keys.length);
  /** The positions of each key in the list. */
  const unsent = new Map<string, number[]>();
  for (const [at, key] of keys.entries()) {
    checkKey(key);
    const positions = unsent.get(key);
    if (positions === undefined) unsent.set(key, [at]);
    else positions.push(at);
  }
  const start = (key: string, positions: number[]): StartedCall => {
    const readInto = async (at: number): Promise<void> => {
      values[at] = await read(key);
    };
    return {
      done: positions.length === 1 ? readInto(positions[0]) : Promise.all(positions.map(readInto)),
      bytes: 0,
    };
  };
  await batches.run({ prefix, tags: [], unsent, start });
  return values;
}
