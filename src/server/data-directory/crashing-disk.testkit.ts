/**
 * A disk for tests that keeps what was synced and, after a power cut, a random part of the rest: some of the renames
 * since the last sync of the folder, and the beginning of unsynced content. New folders are lost unless their parent
 * was synced. The disk can lose power at a given step, fail at one, and be full.
 */
import { basename, dirname } from 'node:path';
import type { Random } from '../../base/index.js';
import type { MetaFiles } from './atomic-files.js';
import { type FolderCalls, makeFolder } from './create-directory.js';

/** The content of a file, whatever its name. */
interface Inode {
  text: string;
  isSynced: boolean;
}

export class PowerCut extends Error {}

export class CrashingDisk implements MetaFiles, FolderCalls {
  /** Steps until the power cut. */
  stepsLeft = Number.POSITIVE_INFINITY;
  /** The next steps of this name fail like the system call. */
  failing: { readonly step: string; readonly code: string } | undefined;
  readonly #random: Random;
  #names = new Map<string, Inode>();
  #history: Map<string, Inode>[] = [];
  /** By path: whether the name is on disk. Files are in the last created folder. */
  readonly #folders = new Map([['.', true]]);

  constructor(random: Random) {
    this.#random = random;
    this.#history = [new Map()];
  }

  get names(): readonly string[] {
    return [...this.#names.keys()];
  }

  /** What exists after the power cut. */
  reboot(): void {
    this.stepsLeft = Number.POSITIVE_INFINITY;
    if (this.#losesFolder()) this.#history = [new Map()];
    const kept = this.#history[this.#random.below(this.#history.length)] as Map<string, Inode>;
    for (const inode of new Set(kept.values())) {
      if (!inode.isSynced) inode.text = inode.text.slice(0, this.#random.below(inode.text.length + 1));
      inode.isSynced = true;
    }
    this.#names = kept;
    this.#history = [new Map(kept)];
  }

  /** Flips a bit. */
  damage(name: string, change: (text: string) => string): void {
    const inode = this.#names.get(name) as Inode;
    inode.text = change(inode.text);
  }

  async makeFolder(path: string): Promise<void> {
    makeFolder(path, undefined, this);
  }

  exists(path: string): boolean {
    return this.#folders.has(path);
  }

  make(path: string): void {
    this.#step('make');
    this.#folders.set(path, false);
  }

  sync(path: string): void {
    this.#step('sync');
    for (const folder of this.#folders.keys()) if (dirname(folder) === path) this.#folders.set(folder, true);
  }

  async list(): Promise<readonly string[]> {
    this.#step('list');
    return this.names;
  }

  async read(path: string): Promise<string | undefined> {
    this.#step('read');
    return this.#names.get(basename(path))?.text;
  }

  async createEmpty(path: string): Promise<boolean> {
    this.#step('createEmpty');
    if (this.#names.has(basename(path))) return false;
    this.#rename(() => this.#names.set(basename(path), { text: '', isSynced: true }));
    return true;
  }

  async writeSynced(path: string, text: string): Promise<void> {
    this.#step('open');
    const inode = this.#names.get(basename(path)) ?? { text: '', isSynced: false };
    this.#rename(() => this.#names.set(basename(path), inode));
    inode.isSynced = false;
    inode.text = text.slice(0, text.length / 2);
    this.#step('write');
    inode.text = text;
    this.#step('sync');
    inode.isSynced = true;
  }

  async rename(from: string, to: string): Promise<void> {
    this.#step('rename');
    const inode = this.#names.get(basename(from)) as Inode;
    this.#rename(() => {
      this.#names.delete(basename(from));
      this.#names.set(basename(to), inode);
    });
  }

  async syncFolder(): Promise<void> {
    this.#step('syncFolder');
    this.#history = [new Map(this.#names)];
  }

  async remove(path: string): Promise<void> {
    this.#step('remove');
    this.#rename(() => this.#names.delete(basename(path)));
  }

  /** Any unsynced folder may be lost, with its content. */
  #losesFolder(): boolean {
    const lost = [...this.#folders].find(([, isSynced]) => !isSynced && this.#random.below(2) === 0)?.[0];
    for (const path of this.#folders.keys()) {
      if (path === lost || path.startsWith(`${lost}/`)) this.#folders.delete(path);
      else this.#folders.set(path, true);
    }
    return lost !== undefined;
  }

  #rename(change: () => void): void {
    change();
    this.#history.push(new Map(this.#names));
  }

  #step(name: string): void {
    if (this.stepsLeft-- <= 0) throw new PowerCut(name);
    if (this.failing?.step === name) {
      throw Object.assign(new Error(`${this.failing.code}: ${name}`), { code: this.failing.code });
    }
  }
}
