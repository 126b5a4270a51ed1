/**
 * The files that a cluster node keeps in the `meta` subdirectory of its data directory. Cached data is never on disk.
 *
 *   identity     the node's id, which is chosen at random at its first start, and the number of starts
 *   register     the state of the consensus protocol: the term, the vote and the accepted topology
 *   lock.*       the process that uses the directory (see directory-lock.ts)
 *   *.new        a file that is being written, or was left behind by a crash
 *
 * If `identity` or `register` is missing or damaged, votes may have been lost, so the node refuses to use the
 * directory. The first start writes `register` first, so a crash never leaves an `identity` without a `register`.
 */
import { randomBytes, randomInt } from 'node:crypto';
import { join } from 'node:path';
import type { AgentState } from '../../cluster/index.js';
import { type Incarnation, isRefusal, type NodeId, newIncarnation } from '../../topology/index.js';
import { errorCode, hostFiles, isLeftover, type MetaFiles, replaceFile } from './atomic-files.js';
import { readRegister, writeRegister } from './consensus-state-file.js';
import { damaged, MetaError, unreadable } from './data-directory-error.js';
import { DirectoryLock } from './directory-lock.js';
import { type Identity, readIdentity, writeIdentity } from './identity-file.js';

const IDENTITY = 'identity';
const REGISTER = 'register';

/** With ids of this length, two of 1,000 nodes have the same id in one of 560 million clusters. */
const NODE_ID_BYTES = 6;

const nothing: AgentState = { term: 0, votedFor: undefined, accepted: undefined };

export class DataDirectory {
  readonly node: NodeId;
  readonly incarnation: Incarnation;
  /** The consensus state that this node had saved before this start. */
  readonly saved: AgentState;
  readonly #folder: string;
  readonly #files: MetaFiles;
  readonly #lock: DirectoryLock;

  private constructor(
    folder: string,
    files: MetaFiles,
    lock: DirectoryLock,
    { node, starts }: Identity,
    saved: AgentState,
  ) {
    this.node = node;
    this.incarnation = newIncarnation(starts, randomInt(2 ** 32));
    this.saved = saved;
    this.#folder = folder;
    this.#files = files;
    this.#lock = lock;
  }

  /** Opens the directory and increments the number of starts. Throws a MetaError if the directory cannot be used. */
  static async open(folder: string, files: MetaFiles = hostFiles): Promise<DataDirectory> {
    try {
      await files.makeFolder(folder);
      const lock = await DirectoryLock.take(files, folder);
      try {
        return await begin(folder, files, lock);
      } catch (error) {
        await lock.release();
        throw error;
      }
    } catch (error) {
      if (error instanceof MetaError || errorCode(error) === undefined) throw error;
      throw new MetaError(
        'META_IO',
        `The directory ${folder} cannot be used: ${(error as Error).message}. Choose a directory that has free space and that this user may write to.`,
        { cause: error },
      );
    }
    async function begin(folder: string, files: MetaFiles, lock: DirectoryLock): Promise<DataDirectory> {
      for (const name of await files.list(folder)) {
        if (isLeftover(name)) await files.remove(join(folder, name));
      }
      const { identity, saved } = await readFolder(folder, files);
      if (identity === undefined) await replaceFile(files, folder, REGISTER, writeRegister(saved));
      const node = identity?.node ?? `n-${randomBytes(NODE_ID_BYTES).toString('hex')}`;
      const current = { node, starts: (identity?.starts ?? 0) + 1 };
      await replaceFile(files, folder, IDENTITY, writeIdentity(current));
      return new DataDirectory(folder, files, lock, current, saved);
    }
  }

  /** Resolves when the state is on disk. After an error the disk has this state or the previous one. */
  write(state: AgentState): Promise<void> {
    return replaceFile(this.#files, this.#folder, REGISTER, writeRegister(state));
  }

  close(): Promise<void> {
    return this.#lock.release();
  }
}

async function readFolder(
  folder: string,
  files: MetaFiles,
): Promise<{ readonly identity: Identity | undefined; readonly saved: AgentState }> {
  const identityText = await files.read(join(folder, IDENTITY));
  const registerText = await files.read(join(folder, REGISTER));
  const saved = registerText === undefined ? undefined : readRegister(registerText);
  if (saved !== undefined && isRefusal(saved)) throw unreadable(folder, REGISTER, saved);
  if (identityText === undefined) {
    if (saved === undefined || isUntouched(saved)) return { identity: undefined, saved: nothing };
    throw damaged(folder, `${IDENTITY} is missing although ${REGISTER} exists`);
  }
  const identity = readIdentity(identityText);
  if (isRefusal(identity)) throw unreadable(folder, IDENTITY, identity);
  if (saved === undefined) throw damaged(folder, `${REGISTER} is missing although ${IDENTITY} exists`);
  return { identity, saved };
}

/** Returns whether this is the empty state that a first start writes before it writes the identity. */
function isUntouched({ term, votedFor, accepted }: AgentState): boolean {
  return term === 0 && votedFor === undefined && accepted === undefined;
}
