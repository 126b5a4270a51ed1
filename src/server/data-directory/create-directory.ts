/** Creates a directory that survives a power failure, by syncing the parent of each new directory. */
import { closeSync, existsSync, fsyncSync, mkdirSync, openSync } from 'node:fs';
import { dirname } from 'node:path';

/** The file system calls, which tests replace by a disk that forgets what was not synced. */
export interface FolderCalls {
  exists(path: string): boolean;
  /** Throws EEXIST if the directory already exists. */
  make(path: string, mode: number | undefined): void;
  sync(path: string): void;
}

/**
 * Also creates missing parents. It avoids the `recursive` option, which hangs in Node.js 20 for some paths in /proc.
 */
export function makeFolder(path: string, mode?: number, calls: FolderCalls = hostCalls): void {
  if (calls.exists(path)) return;
  const above = dirname(path);
  makeFolder(above, mode, calls);
  try {
    calls.make(path, mode);
  } catch (error) {
    // EEXIST means that another process was faster. It may not have synced the parent yet, so this one still does.
    if ((error as NodeJS.ErrnoException).code !== 'EEXIST') throw error;
  }
  calls.sync(above);
}

const hostCalls: FolderCalls = {
  exists: existsSync,
  make(path, mode) {
    mkdirSync(path, { ...(mode !== undefined && { mode }) });
  },
  sync(path) {
    // Windows cannot sync directories, but NTFS journals their entries.
    if (process.platform === 'win32') return;
    let folder: number;
    try {
      folder = openSync(path, 'r');
    } catch (error) {
      // A user may create directories in a parent that it cannot read. The system writes the entries within seconds
      // anyway.
      if ((error as NodeJS.ErrnoException).code === 'EACCES') return;
      throw error;
    }
    try {
      fsyncSync(folder);
    } finally {
      closeSync(folder);
    }
  },
};
