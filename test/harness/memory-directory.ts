/**
 * Creates temporary directories for servers that must not wait for a busy disk. For example, Redis Cluster nodes and
 * Sentinels answer no command while they sync their configuration file, which they do after every change of the topology.
 */
import { existsSync, mkdtempSync, statfsSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';

const SHARED_MEMORY = '/dev/shm';
/** This suffices for several PostgreSQL servers with a million rows each. Containers often have only 64 MB there. */
const MIN_FREE_BYTES = 4 * 2 ** 30;

/** The directory is in memory if the system has enough room there, and otherwise on the disk. The caller deletes it. */
export function createMemoryDirectory(prefix: string): string {
  return mkdtempSync(join(hasRoomInMemory() ? SHARED_MEMORY : tmpdir(), prefix));
}

function hasRoomInMemory(): boolean {
  if (!existsSync(SHARED_MEMORY)) return false;
  const { bavail, bsize } = statfsSync(SHARED_MEMORY);
  return bavail * bsize >= MIN_FREE_BYTES;
}
