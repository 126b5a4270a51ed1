/**
 * Replaces a fresh value that this process cannot decode, for example because another serializer wrote it. The key is
 * marked as stale, and then reloaded like any other stale key.
 *
 * Marking a key as stale revokes its load lease. If several processes did this at the same time, they would keep
 * revoking each other's load leases, and the server would refuse their results. To avoid this, a process first asks for
 * the load lease in the mode 'early'. The answer decides what happens next:
 *
 *   refresh          This process has the load lease. It marks the key as stale, and asks again.
 *   hit              Another process has the load lease. This one pauses, and asks again.
 *   anything else    The value is no longer fresh, so the usual rules apply to this answer.
 *
 * After the last pause in PAUSES_MS, the key is marked as stale even without the load lease. There are two reasons for
 * this. A server that is out of memory never grants a load lease. Also, the process that holds the lease may be the one
 * that writes the unreadable values.
 */

import type { Answer } from '../drivers/answer.js';
import type { Dispatcher } from '../key-order-dispatcher.js';
import type { TimeSource } from '../time.js';
import { readAnswer, type ValueCodec } from '../values/stored-value.js';
import type { LoadWaiters } from './load-waiters.js';

const PAUSES_MS: readonly number[] = [25, 50, 100, 200, 400];

interface ReloadOptions {
  /** Reads the key, and asks for its load lease. */
  readonly ask: (mode: 'early' | 'lease') => Promise<Answer>;
  readonly dispatcher: Dispatcher;
  readonly waiters: LoadWaiters;
  readonly codec: ValueCodec;
  readonly time: TimeSource;
}

/** Resolves to a new answer from the server. Use it instead of the answer whose value could not be decoded. */
export async function reloadUnreadable(name: string, options: ReloadOptions): Promise<Answer> {
  const { ask, codec, time, waiters } = options;
  const { deadlineMs } = options.dispatcher;
  for (const pauseMs of PAUSES_MS) {
    const since = waiters.sequence;
    const answer = await ask('early');
    const isReadable = readAnswer(codec, answer) !== undefined;
    if (answer.status === 'hit') {
      if (isReadable) return answer;
      await waiters.sleep(name, since, pauseMs, time);
      continue;
    }
    const { ms, staleMs, status, token } = answer;
    // Marking the key as stale requires a load lease token, and a node that is not partitioned from its cluster.
    if (status !== 'refresh' || token === undefined || staleMs !== undefined) return answer;
    const isStale = ms > 0;
    if (isStale) return answer;
    if (isReadable) {
      // Another process has stored a readable value in the meantime, so the load lease is released.
      await options.dispatcher.engine.fail(name, token, '', 0, deadlineMs);
      return ask('lease');
    }
    break;
  }
  await options.dispatcher.engine.markStale(name, deadlineMs);
  return ask('lease');
}
