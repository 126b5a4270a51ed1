/**
 * Finds out whether a node can still write to its meta directory, by writing a small file there and removing it.
 *
 * A healthy cluster writes nothing for weeks, so without this probe a full or read-only disk would first be noticed by
 * the failover that it prevents. The file is not synced: file systems report these problems when it is written or
 * closed, and a sync for each CLUSTER STATUS would delay the writes of votes.
 */
import { rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';

/** The suffix makes every version remove the file at its next start, should a crash leave it behind. */
const FILE_NAME = 'probe.new';
/** This is too large to be stored in the inode, so the file system has to allocate a block. */
const FILE_BYTES = 4096;
/** CLUSTER STATUS must be answered even if the disk hangs. */
const MAX_WAIT_MS = 500;
/** A disk that takes this long for one block cannot save a vote in time either. */
export const HUNG_MS = 30_000;

export class DiskProbe {
  readonly #path: string;
  #running: Promise<void> | undefined;
  #problem: string | undefined;

  constructor(directory: string) {
    this.#path = join(directory, FILE_NAME);
  }

  /**
   * Resolves with the error message of the write, or with undefined if it succeeded. Concurrent calls share one write.
   * If the disk is slow, this resolves with the result of the previous write.
   */
  async problem(): Promise<string | undefined> {
    this.#running ??= this.#write();
    let timer: NodeJS.Timeout | undefined;
    const timeout = new Promise<void>((resolve) => {
      timer = setTimeout(resolve, MAX_WAIT_MS);
    });
    await Promise.race([this.#running, timeout]);
    clearTimeout(timer);
    return this.#problem;
  }

  async #write(): Promise<void> {
    const hung = setTimeout(() => {
      this.#problem = `a write has not completed within ${HUNG_MS / 1000} s`;
    }, HUNG_MS).unref();
    try {
      await writeFile(this.#path, Buffer.alloc(FILE_BYTES, '.'), { mode: 0o600 });
      this.#problem = undefined;
    } catch (error) {
      this.#problem = (error as Error).message;
    }
    clearTimeout(hung);
    // A file that cannot be removed does no harm, since the next probe overwrites it.
    await rm(this.#path, { force: true }).catch(() => {});
    this.#running = undefined;
  }
}
