import assert from 'node:assert/strict';
import { test } from 'vitest';
import { ReplyFailure } from '../../errors/errors.js';
import type { TimeSource } from '../../time/time-source.js';
import type { CommandSender } from '../command-sender.js';
import { PAUSE_MS, retryingRefused } from './retry-refused.js';

const refusal = new ReplyFailure('UNLINK', 'CLUSTERDOWN try again', 'CLUSTERDOWN');

/** Refuses a command a given number of times. Timers fire `lateMs` later than they should. */
async function deadlinesOf(refusals: number, deadlineMs: number, lateMs: number): Promise<number[]> {
  let nowMs = 0;
  const time: TimeSource = {
    now: () => nowMs,
    later: (run, ms) => {
      nowMs += ms + lateMs;
      queueMicrotask(run);
      return { cancel() {} };
    },
  };
  const deadlines: number[] = [];
  const node = {
    call: async (_: unknown, options?: { deadlineMs?: number }) => {
      deadlines.push(options?.deadlineMs ?? 0);
      if (deadlines.length <= refusals) throw refusal;
    },
  } as unknown as CommandSender;
  await retryingRefused(node, time).call(['UNLINK', 'k'], { deadlineMs });
  return deadlines;
}

test('a refused command is retried with the remainder of its deadline', async () => {
  assert.deepEqual(await deadlinesOf(2, 100, 0), [100, 100 - PAUSE_MS, 100 - 2 * PAUSE_MS]);
});

test('the last attempt gets 1 ms if the process is so busy that the deadline passes during the pause', async () => {
  assert.deepEqual(await deadlinesOf(1, 100, 200), [100, 1]);
});
