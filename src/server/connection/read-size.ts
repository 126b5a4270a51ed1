/**
 * Chooses how many bytes the node reads from a client at once.
 *
 * A request that arrives in one read is parsed in place, while one that spans several reads is copied first. Clients that
 * send large requests therefore get large reads. Others begin with small ones, and return to them, because whatever the node has read but cannot
 * execute yet must be copied, and counts towards `maxmemory-clients`. Unread input stays in the kernel, where it slows
 * the client down.
 */
import type { Config } from '../config/config.js';

/** Every connection begins with reads of this size, which is also that of libuv's own buffer. */
export const READ_BYTES = 64 * 1024;
/** One read of this size takes a value of 1 MB, or a pipeline of 64 values of 16 KB, with room to spare. */
export const MAX_READ_BYTES = 2 * 1024 * 1024;

/** A client counts as sending large requests if a read ends with at least this much of an incomplete one. */
const LARGE_REQUEST_BYTES = 4096;
/** One read from every client takes at most this share of `maxmemory-clients`. */
const CLIENTS_SHARE = 1 / 8;
/** A waiting client is read until it has half of `client-query-buffer-limit`, and the last read must not exceed it. */
const QUERY_SHARE = 1 / 4;

export interface ReadSizeNode {
  readonly config: Pick<Config, 'maxClientsBytes' | 'maxQueryBytes'>;
  readonly sessions: { readonly size: number };
}

/**
 * Returns the size of a client's next reads, after the node has executed what it could of the last one. `pendingBytes` is
 * the input that is left, and `isHeld` is true if the client's requests have to wait. If the read has ended with a complete
 * request, the result is undefined, and the size stays as it is.
 */
export function nextReadBytes(node: ReadSizeNode, pendingBytes: number, isHeld: boolean): number | undefined {
  if (isHeld) return READ_BYTES;
  if (pendingBytes === 0) return undefined;
  if (pendingBytes < LARGE_REQUEST_BYTES) return READ_BYTES;
  const { maxClientsBytes, maxQueryBytes } = node.config;
  const share = maxClientsBytes > 0 ? (CLIENTS_SHARE * maxClientsBytes) / node.sessions.size : MAX_READ_BYTES;
  return Math.max(READ_BYTES, Math.floor(Math.min(MAX_READ_BYTES, share, QUERY_SHARE * maxQueryBytes)));
}
