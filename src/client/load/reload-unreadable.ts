/**
 * Handles a fresh value that this process cannot read: the key is made stale, and then loaded by the usual rules.
 *
 *   asked with 'early'   refresh: this process has the lease   make the key stale, ask again
 *                        hit: another process has the lease    pause, ask again
 *                        anything else                         that is the answer
 *
 * Making a key stale voids its lease. If all processes that cannot read the value did so, they would refuse each
 * other's fills; so only the one with the early lease does. After the last of PAUSES_MS the key is made stale without a
 * lease: a server without memory grants none, and the holder may be a process that writes what this one cannot read.
 */
import type { CacheContext } from '../cache-context.js';
import { type Answer, markStale } from '../drivers/engine.js';
import { readAnswer } from '../values/stored-value.js';
import { askNode } from './key-read.js';

const PAUSES_MS: readonly number[] = [25, 50, 100, 200, 400];

/** Resolves to the answer that takes the place of the hit. */
export async function reloadUnreadable(context: CacheContext, name: string): Promise<Answer> {
  const { deadlineMs, engine, time, waiters } = context;
  for (const pauseMs of PAUSES_MS) {
    const since = waiters.sequence;
    const answer = await askNode(context, name, 'early');
    const isReadable = readAnswer(context, answer) !== undefined;
    if (answer.status === 'hit') {
      if (isReadable) return answer;
      await waiters.sleep(name, since, pauseMs, time);
      continue;
    }
    const { ms, staleMs, status, token } = answer;
    // Without a token, or at a node that is cut off, the key cannot be made stale.
    if (status !== 'refresh' || token === undefined || staleMs !== undefined) return answer;
    const isStale = ms > 0;
    if (isStale) return answer;
    if (isReadable) {
      // Another process has stored a readable value.
      await engine.fail(name, token, '', 0, deadlineMs);
      return askNode(context, name, 'lease');
    }
    break;
  }
  await markStale(engine, name, deadlineMs);
  return askNode(context, name, 'lease');
}
