/**
 * Ensures that only one process uses a data directory. A lock is an empty file whose name contains the id and the start
 * time of its process (see process-start.ts), such as lock.4711.d0c1f2a9e377-81230412. Node.js has no flock() or
 * fcntl() locks.
 *
 * Each process creates its own file before it lists the others. If two start together, at least one therefore sees the
 * other. Both may be refused, but both can never succeed. The lock does not protect against processes on other machines
 * or in other containers, because those appear to be dead.
 */
import { join } from 'node:path';
import type { MetaFiles } from './atomic-files.js';
import { MetaError } from './data-directory-error.js';
import { processStart } from './process-start.js';

const form = /^lock\.(\d{1,10})\.([a-z0-9-]*)$/;

export class DirectoryLock {
  readonly #files: MetaFiles;
  readonly #path: string;

  private constructor(files: MetaFiles, path: string) {
    this.#files = files;
    this.#path = path;
  }

  /** @throws {MetaError} With the code META_LOCKED, if a running process holds the lock, including this one. */
  static async take(files: MetaFiles, folder: string): Promise<DirectoryLock> {
    const own = `lock.${process.pid}.${processStart(process.pid) ?? ''}`;
    const path = join(folder, own);
    if (!(await files.createEmpty(path))) throw locked(folder, process.pid, own);
    try {
      for (const name of await files.list(folder)) {
        const [, pid, mark] = form.exec(name) ?? [];
        if (pid === undefined || name === own) continue;
        if (isAlive(Number(pid), mark ?? '')) throw locked(folder, Number(pid), name);
        await files.remove(join(folder, name));
      }
      return new DirectoryLock(files, path);
    } catch (error) {
      await files.remove(path);
      throw error;
    }
  }

  async release(): Promise<void> {
    await this.#files.remove(this.#path);
  }
}

/** If a start time is unknown, a process with the same id counts as the owner. */
function isAlive(pid: number, mark: string): boolean {
  const now = processStart(pid);
  return now !== undefined && (now === mark || now === '' || mark === '');
}

function locked(folder: string, pid: number, name: string): MetaError {
  const owner = pid === process.pid ? `this process (${pid})` : `process ${pid}`;
  return new MetaError(
    'META_LOCKED',
    `The directory ${folder} is in use by ${owner}. Give each node its own data directory, or stop that process first. ` +
      `If that process is not a node, remove the file ${name} from the directory.`,
  );
}
