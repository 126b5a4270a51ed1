/**
 * Chooses how many bytes the node reads from a client at once.
 *
 * A request that arrives in one read is parsed in place, while one that spans several reads is copied first. Clients that
 * send large requests therefore get large reads. All others get small ones, because whatever the node has read but cannot
 * execute yet must be copied, and counts towards `maxmemory-clients`. Unread input stays in the kernel, where it slows
 * the client down.
 */
import type { Config } from '../config/config.js';

/** Every connection begins with reads of this size, which is also that of libuv's own buffer. */
export const READ_BYTES = 64 * 1024;
/** One read of this size takes a value of 1 MB, or a pipeline of 64 values of 16 KB, with room to spare. */
export const MAX_READ_BYTES = 2 * 1024 * 1024;

/** Requests count as large from this average size on. */
const LARGE_REQUEST_BYTES = 4096;
/** One read from every client takes at most this share of `maxmemory-clients`. */
const CLIENTS_SHARE = 1 / 8;
/** A waiting client is read until it has half of `client-query-buffer-limit`, and the last read must not exceed it. */
const QUERY_SHARE = 1 / 4;

export interface CompletedRead {
  readonly bytes: number;
  /** The number of commands that the node executed after the read. */
  readonly commands: number;
  /** True if the client's further requests have to wait. */
  readonly isHeld: boolean;
}

/** Returns the size of a client's next reads. `clients` is the number of connected clients. */
export function nextReadBytes(
  { bytes, commands, isHeld }: CompletedRead,
  clients: number,
  { maxClientsBytes, maxQueryBytes }: Pick<Config, 'maxClientsBytes' | 'maxQueryBytes'>,
): number {
  if (isHeld || bytes < commands * LARGE_REQUEST_BYTES) return READ_BYTES;
  const share = maxClientsBytes > 0 ? (CLIENTS_SHARE * maxClientsBytes) / clients : MAX_READ_BYTES;
  return Math.max(READ_BYTES, Math.floor(Math.min(MAX_READ_BYTES, share, QUERY_SHARE * maxQueryBytes)));
}
