/**
 * Implements the `forceFresh` option. The key is marked as stale, and then loaded like any other stale key, except that
 * the call never returns a stale value.
 *
 * Marking the key revokes its load lease. Any value that the server has afterwards was therefore written, or began to
 * load, after the call. The call can therefore use that value, or wait for another call's load.
 *
 * Unlike `expire`, the mark is neither retried nor sent to other regions. If it fails, the call bypasses the cache.
 */
import type { Answer } from '../drivers/answer.js';
import type { Dispatcher } from '../key-order-dispatcher.js';
import type { LocalState } from '../local-state.js';

interface ForceOptions {
  /** Reads the key from its primary, and asks for its load lease unless it has a fresh value. */
  readonly ask: () => Promise<Answer>;
  readonly dispatcher: Dispatcher;
  readonly local: LocalState;
}

/** Resolves to the server's first answer after the key has been marked as stale. */
export async function markStaleAndAsk(
  name: string,
  { ask, dispatcher, local }: ForceOptions,
): Promise<Answer> {
  const send = (): Promise<boolean> => dispatcher.engine.markStale(name, dispatcher.deadlineMs);
  const marked = dispatcher.writes.add(dispatcher.write(name, 'expire', send)).then(
    () => void local.forget(name),
    (error: unknown) => ({ error }),
  );
  // The Dispatcher sends the read after the write, and limits how long the read waits for it.
  const answer = await ask();
  const failure = await marked;
  // If the server has refused the mark, only a load lease of this call's own guarantees a new value.
  if (failure !== undefined && answer.token === undefined) throw failure.error;
  return answer;
}
