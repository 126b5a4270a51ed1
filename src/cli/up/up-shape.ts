/**
 * Reads and writes up.json, the file in the directory of `nuthatch up --data` that records the size and the first port
 * of the cluster. The next run must start the same nodes, because each node remembers the cluster that it belongs to.
 */
import { readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';

export interface UpShape {
  /** The number of shards with which the cluster was created. */
  readonly shards: number;
  readonly replicas: number;
  readonly port: number;
  /** The numbers of the nodes in ascending order, once nodes have been added or removed. Node 1 listens on `port`. */
  readonly nodes?: readonly number[];
}

const FILE = 'up.json';

/** Returns undefined if the file does not exist. Throws if it cannot be read or is damaged. */
export function readShape(folder: string): UpShape | undefined {
  const path = join(folder, FILE);
  let text: string;
  try {
    text = readFileSync(path, 'utf8');
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ENOENT') return undefined;
    throw error;
  }
  let shape: Partial<UpShape> = {};
  try {
    shape = Object(JSON.parse(text)) as Partial<UpShape>;
  } catch {}
  const { shards = Number.NaN, replicas = Number.NaN, port = Number.NaN, nodes = [1] } = shape;
  const isList =
    Array.isArray(nodes) && nodes[0] === 1 && nodes.every((one, i) => i === 0 || one > nodes[i - 1]);
  if (!isList || ![shards, replicas, port, ...nodes].every(Number.isInteger))
    throw new Error(`${path} is damaged. Delete ${folder} to create a new cluster`);
  return { shards, replicas, port, ...(shape.nodes && { nodes }) };
}

/** Replaces the file in one step, so that a full disk cannot damage it. */
export function writeShape(folder: string, shape: UpShape): void {
  const path = join(folder, FILE);
  writeFileSync(`${path}.new`, `${JSON.stringify(shape)}\n`);
  renameSync(`${path}.new`, path);
}

/** Deletes the file. This is needed if the cluster could not be created after the file was written. */
export function forgetShape(folder: string): void {
  rmSync(join(folder, FILE), { force: true });
}
