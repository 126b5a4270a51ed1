/**
 * Replaces files in the data directory atomically, through file system calls that tests can substitute. The new content
 * is written to `name.new` and synced, that file is renamed, and then the directory is synced. After a crash, the file
 * therefore has either its old or its new content.
 */
import { type FileHandle, open, readdir, readFile, rename, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { makeFolder } from './create-directory.js';

export interface MetaFiles {
  /** Also creates missing parents. */
  makeFolder(folder: string): Promise<void>;
  list(folder: string): Promise<readonly string[]>;
  /** Resolves with undefined if there is no such file. */
  read(path: string): Promise<string | undefined>;
  /** Returns false if the file exists. */
  createEmpty(path: string): Promise<boolean>;
  /** Resolves when the content is on disk. */
  writeSynced(path: string, text: string): Promise<void>;
  rename(from: string, to: string): Promise<void>;
  /** Resolves when the entries of the directory are on disk. */
  syncFolder(folder: string): Promise<void>;
  /** Does nothing if the file does not exist. */
  remove(path: string): Promise<void>;
}

const NEW = '.new';

/** Only this user may read the files. */
const FILE_MODE = 0o600;
const FOLDER_MODE = 0o700;

/** Creates or replaces a file. After an error it has its old or its new content. */
export async function replaceFile(
  files: MetaFiles,
  folder: string,
  name: string,
  text: string,
): Promise<void> {
  const path = join(folder, name);
  await files.writeSynced(path + NEW, text);
  await files.rename(path + NEW, path);
  await files.syncFolder(folder);
}

/** Returns whether this is a temporary file that a crash during `replaceFile` left behind. */
export function isLeftover(name: string): boolean {
  return name.endsWith(NEW);
}

export const hostFiles: MetaFiles = {
  async makeFolder(folder) {
    makeFolder(folder, FOLDER_MODE);
  },
  list: (folder) => readdir(folder),
  async read(path) {
    try {
      return await readFile(path, 'utf8');
    } catch (error) {
      if (errorCode(error) === 'ENOENT') return undefined;
      throw error;
    }
  },
  async createEmpty(path) {
    try {
      await (await open(path, 'wx', FILE_MODE)).close();
      return true;
    } catch (error) {
      if (errorCode(error) === 'EEXIST') return false;
      throw error;
    }
  },
  async writeSynced(path, text) {
    await withFile(path, 'w', async (file) => {
      await file.writeFile(text, 'utf8');
      await file.datasync();
    });
  },
  rename,
  async syncFolder(folder) {
    if (process.platform === 'win32') return;
    await withFile(folder, 'r', (file) => file.sync());
  },
  remove: (path) => rm(path, { force: true }),
};

async function withFile(path: string, flags: string, use: (file: FileHandle) => Promise<void>) {
  const file = await open(path, flags, FILE_MODE);
  try {
    await use(file);
  } finally {
    await file.close();
  }
}

/** Returns the code of a system error, such as 'ENOSPC'. */
export function errorCode(error: unknown): string | undefined {
  return error instanceof Error && 'code' in error ? String(error.code) : undefined;
}
