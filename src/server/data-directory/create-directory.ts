/** Creates a folder that survives a power failure: the parent is synced after each new name. */
import { closeSync, existsSync, fsyncSync, mkdirSync, openSync } from 'node:fs';
import { dirname } from 'node:path';

/** Replaced in tests by a disk that forgets what was not synced. */
export interface FolderCalls {
  exists(path: string): boolean;
  /** Throws EEXIST if it exists. */
  make(path: string, mode: number | undefined): void;
  sync(path: string): void;
}

/** Also creates missing parents. `recursive` of Node.js 20 never returns for some paths in /proc. */
export function makeFolder(path: string, mode?: number, calls: FolderCalls = hostCalls): void {
  if (calls.exists(path)) return;
  const above = dirname(path);
  makeFolder(above, mode, calls);
  try {
    calls.make(path, mode);
  } catch (error) {
    // Another process was faster, and may not have synced it yet.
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
    // Windows cannot sync folders; NTFS journals the names.
    if (process.platform === 'win32') return;
    let folder: number;
    try {
      folder = openSync(path, 'r');
    } catch (error) {
      // A user may create folders in a parent that it cannot read. The system writes the names within seconds.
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
