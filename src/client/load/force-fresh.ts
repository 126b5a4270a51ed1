/**
 * Implements the `forceFresh` option. The key is marked as stale, and then loaded like any other stale key, except that
 * the call never returns a stale value.
 *
 * Marking the key revokes its load lease. Any value that the server has afterwards was therefore written, or began to
 * load, after the call. The call can therefore use that value, or wait for another call's load.
 *
 * If the value was fresh, the server grants a new load lease in the same step. Should the loader fail, that lease can undo
 * the mark. Any invalidation revokes it, and so does another forced call, which must never receive the previous value.
 *
 * The values that were built from the key become stale too. Unlike `expire`, the mark is neither retried nor sent to other regions. If it fails, the call bypasses the cache.
 */

import { type Answer, toLoad } from '../../engines/index.js';
import type { Change, Dispatcher } from '../dispatch/key-order-dispatcher.js';

export class ForcedReads {
  readonly #dispatcher: Dispatcher;
  /** The keys for which `Engine.force` is queued or in flight. */
  readonly #forcing = new Set<string>();

  constructor(dispatcher: Dispatcher) {
    this.#dispatcher = dispatcher;
  }

  /**
   * Resolves to the server's first answer after the key has been marked as stale.
   *
   * @param ask Reads the key from its primary, and asks for its load lease unless it has a fresh value.
   * @param isNested True for a call inside a loader, whose own value must not become stale.
   */
  async markStaleAndAsk(name: string, ask: () => Promise<Answer>, isNested: boolean): Promise<Answer> {
    const marked = this.#mark(name, isNested).then(
      (token) => ({ token }),
      (error: unknown) => ({ error }),
    );
    // The Dispatcher sends the read after the write, and limits how long the read waits for it.
    const answer = await ask().catch((error) => {
      void marked.then((mark) => this.#release(name, 'token' in mark ? mark.token : undefined));
      throw error;
    });
    const mark = await marked;
    // If the server has refused the mark, only a load lease of this call's own guarantees a new value.
    if ('error' in mark && answer.token === undefined) throw mark.error;
    if ('error' in mark || mark.token === undefined) return answer;
    if (answer.status !== 'stale' && answer.status !== 'wait') return answer;
    // The server says to wait for a load lease. If the token is still valid, that lease belongs to this call.
    const { token } = mark;
    if (!(await this.#dispatcher.engine.renew(name, token, this.#dispatcher.deadlineMs))) return answer;
    return toLoad(answer, token);
  }

  /** Resolves to the token of a load lease, if the server has granted one. */
  async #mark(name: string, isNested: boolean): Promise<string | undefined> {
    const dispatcher = this.#dispatcher;
    const withDependents = <T>(send: Change<T>['send']): Change<T>['send'] =>
      isNested ? send : (engine, ms) => dispatcher.marks.write(name, 'expire', ms, () => send(engine, ms));
    if (this.#forcing.has(name)) {
      // The earlier call makes the value stale, so this one has nothing to undo. Plain marks can be merged in the queue.
      await dispatcher.change(name, {
        // An `expire` that is merged with this one relies on it to reach the dependents.
        ...(!isNested && { kind: 'expire' }),
        send: withDependents((engine, deadlineMs) => engine.markStale(name, deadlineMs)),
      });
      return undefined;
    }
    this.#forcing.add(name);
    try {
      // This mark must not be merged with an `expire`, which could then be undone.
      return await dispatcher.change(name, {
        send: withDependents((engine, deadlineMs) => engine.force(name, deadlineMs)),
      });
    } finally {
      this.#forcing.delete(name);
    }
  }

  /**
   * Ends the load lease after a failed read. The call then bypasses the cache and returns a newer value than the stored one,
   * so the mark stays. If this fails too, the lease expires.
   */
  #release(name: string, token: string | undefined): void {
    const { engine, deadlineMs } = this.#dispatcher;
    if (token !== undefined) engine.fail(name, token, '', 0, deadlineMs).catch(() => {});
  }
}
