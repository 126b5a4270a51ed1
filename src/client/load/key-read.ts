/**
 * One read of a key from the engine. It first waits for the earlier writes of the key by this cache, and it is retried
 * while the connection is overloaded. Each of these waits ends after the `deadline` of the cache.
 */
import { isOverloaded } from '../batch/backpressure.js';
import type { CacheContext } from '../cache-context.js';
import type { Answer, ReadHandler, ReadMode } from '../drivers/engine.js';
import { ClientError, isOutOfMemory } from '../errors.js';
import { keyOf } from '../key-names.js';
import { noteCacheError } from '../report-errors.js';

/** Every read creates one. It avoids class fields and # members, which make that slower. */
export abstract class KeyRead<R> implements ReadHandler<R> {
  declare protected readonly context: CacheContext;
  declare protected readonly name: string;
  declare private readonly mode: ReadMode;
  /** When the read stops waiting for room on the connection; 0 until it has found none. */
  declare private giveUpMs: number;

  constructor(context: CacheContext, name: string, mode: ReadMode) {
    this.context = context;
    this.name = name;
    this.mode = mode;
    this.giveUpMs = 0;
  }

  abstract onAnswer(answer: Answer): R | Promise<R>;
  protected abstract unanswered(error: unknown): R | Promise<R>;

  start(): Promise<R> {
    this.context.batches.sendAhead(this.name);
    const write = this.context.order.beforeRead(this.name);
    return write === undefined ? this.send() : this.sendAfter(write);
  }

  onError(error: unknown): R | Promise<R> {
    if (!isOverloaded(error)) return this.unanswered(error);
    const { backpressure, deadlineMs, time } = this.context;
    this.giveUpMs ||= time.now() + deadlineMs;
    if (time.now() >= this.giveUpMs) return this.unanswered(error);
    return backpressure.pause().then(() => this.send());
  }

  private send(): Promise<R> {
    const { engine, deadlineMs } = this.context;
    return engine.read(this.name, this.mode, deadlineMs, this);
  }

  private sendAfter(write: Promise<unknown>): Promise<R> {
    const { deadlineMs, time } = this.context;
    return new Promise((resolve) => {
      let isOver = false;
      const giveUp = (error: unknown): void => {
        isOver = true;
        resolve(Promise.reject(error).catch((cause) => this.unanswered(cause)));
      };
      const late = (): void => {
        const message = `An earlier write of '${keyOf(this.context, this.name)}' was not answered within ${deadlineMs} ms.`;
        giveUp(new ClientError('DEADLINE', message));
      };
      const timer = time.later(late, deadlineMs, true);
      const ended = (error?: unknown): void => {
        timer.cancel();
        if (isOver) return;
        // After a failed invalidation the server may still have the old value.
        if (error instanceof ClientError && error.retryable && !isOutOfMemory(error)) giveUp(error);
        else resolve(this.send());
      };
      write.then(() => ended(), ended);
    });
  }
}

class PlainRead extends KeyRead<Answer> {
  onAnswer(answer: Answer): Answer {
    return answer;
  }

  protected unanswered(error: unknown): never {
    throw error;
  }
}

/** Resolves to what is stored, without asking for a load lease. */
export function lookAt(context: CacheContext, name: string): Promise<Answer> {
  return new PlainRead(context, name, 'look').start();
}

/** A read that may be granted a load lease. `close` waits for its answer, so that it can release the lease. */
export async function askNode(context: CacheContext, name: string, mode: ReadMode): Promise<Answer> {
  context.unansweredReads++;
  try {
    return await new PlainRead(context, name, mode).start();
  } finally {
    context.unansweredReads--;
  }
}

/** A read that bypasses the cache because of a pending tag is not another failure. */
export function noteReadError(context: CacheContext, name: string, error: unknown): void {
  if (error instanceof ClientError && error.code === 'INVALIDATION_PENDING') return;
  noteCacheError(context, 'read', keyOf(context, name), error);
}
