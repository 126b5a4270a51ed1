/**
 * How much a primary sends to a replica at once. Each batch and its answer wake both nodes, so large batches take less
 * CPU. But with a small backlog they would let a replica behind a slow link lag further, so they grow with the backlog.
 */

const BACKLOG_SHARE = 1 / 32;
const MIN_BATCH_BYTES = 256 * 1024;
const MAX_BATCH_BYTES = 1024 * 1024;
const MIN_WINDOW_BYTES = 1024 * 1024;
const SLICES_SHARE = 1 / 16;
const MIN_SLICES_WINDOW_BYTES = 256 * 1024;

/** A batch ends with the write that reaches this. */
export function batchBytesFor(backlogBytes: number): number {
  return Math.min(MAX_BATCH_BYTES, Math.max(MIN_BATCH_BYTES, backlogBytes * BACKLOG_SHARE));
}

/** Most bytes that a replica has not confirmed: one batch can travel while it applies another. */
export function windowBytesFor(backlogBytes: number): number {
  return Math.max(MIN_WINDOW_BYTES, 2 * batchBytesFor(backlogBytes));
}

/** Most bytes of a full sync that a replica has not confirmed. This is room for about four slices. */
export function slicesWindowBytesFor(backlogBytes: number, windowBytes: number): number {
  return Math.min(windowBytes, Math.max(MIN_SLICES_WINDOW_BYTES, backlogBytes * SLICES_SHARE));
}
