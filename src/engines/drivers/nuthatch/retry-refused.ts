/** Retries commands that a cluster node refuses because it is temporarily not allowed to write. */
import { ReplyFailure } from '../../errors/errors.js';
import { leftMs, pause, type TimeSource } from '../../time/time-source.js';
import type { CommandSender } from '../command-sender.js';

export const PAUSE_MS = 25;
/** With less time than this, a retry would probably miss its deadline, and the circuit breaker would blame the node. */
const MIN_ATTEMPT_MS = 10;

/** After this many refusals, the error is passed on so that the caller can look for another primary. */
const MAX_REFUSALS = 40;

/** Returns true if the command was definitely not executed and may succeed later. */
export function isRefusedForNow(error: unknown): boolean {
  return error instanceof ReplyFailure && error.retryable && !error.mayHaveRun;
}

/** Waits before a retry. Resolves to false if there is not enough time for another attempt before `endMs`. */
export async function pauseBeforeRetry(time: TimeSource, endMs: number): Promise<boolean> {
  if (time.now() + PAUSE_MS + MIN_ATTEMPT_MS > endMs) return false;
  await pause(time, PAUSE_MS);
  return time.now() + MIN_ATTEMPT_MS <= endMs;
}

export function retryingRefused(caller: CommandSender, time: TimeSource): CommandSender {
  return {
    async call(args, options) {
      const endMs = time.now() + (options?.deadlineMs ?? 0);
      for (let refusals = 1; ; refusals++) {
        try {
          return await caller.call(args, { ...options, deadlineMs: leftMs(endMs, time) });
        } catch (error) {
          if (!isRefusedForNow(error) || isReplicaNow(error)) throw error;
          if (refusals === MAX_REFUSALS || time.now() + PAUSE_MS >= endMs) throw error;
          await pause(time, PAUSE_MS);
        }
      }
    },
  };
}

export function isReplicaNow(error: unknown): boolean {
  return error instanceof ReplyFailure && error.replyCode === 'READONLY';
}
