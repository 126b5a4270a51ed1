/**
 * File system calls of the meta folder, which tests replace. A file is replaced by writing and syncing `name.new`,
 * renaming it, and syncing the folder: after a crash it has its old or its new content.
 */
import { type FileHandle, open, readdir, readFile, rename, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { makeFolder } from './create-directory.js';

export interface MetaFiles {
  /** Also creates missing parents. */
  makeFolder(folder: string): Promise<void>;
  list(folder: string): Promise<readonly string[]>;
  /** Undefined if there is no such file. */
  read(path: string): Promise<string | undefined>;
  /** Returns false if the file exists. */
  createEmpty(path: string): Promise<boolean>;
  /** Resolves when the content is on disk. */
  writeSynced(path: string, text: string): Promise<void>;
  rename(from: string, to: string): Promise<void>;
  /** Resolves when the names in the folder are on disk. */
  syncFolder(folder: string): Promise<void>;
  /** Does nothing if the file does not exist. */
  remove(path: string): Promise<void>;
}

const NEW = '.new';

/** Readable for this user only. */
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

/** Left by a crash during `replaceFile`. */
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

/** For example 'ENOSPC'. */
export function errorCode(error: unknown): string | undefined {
  return error instanceof Error && 'code' in error ? String(error.code) : undefined;
}
