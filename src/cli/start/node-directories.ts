/**
 * Chooses the data directories of the nodes on a machine. With `--processes`, each node has a subdirectory that is
 * named after its port. Without `--data`, these are the default directories of single nodes.
 *
 *   DATA/meta        a node that was started without --processes
 *   DATA/6379/meta   the nodes of --processes
 *   DATA/6380/meta
 *
 * A node that loses its directory loses its votes. The first node therefore keeps its directory when `--processes` is
 * added or removed, and a directory that no node uses any more causes a warning.
 */
import { existsSync, readdirSync } from 'node:fs';
import { join } from 'node:path';
import { isOfCluster } from '../settings/cluster-settings.js';
import type { Settings } from '../settings/options-table.js';
import type { LoadedSettings } from '../settings/settings.js';

const DEFAULT_PARENT = './nuthatch-data';

type Place = Pick<Settings, 'data' | 'port'>;

/** Returns the directory of the node of `--processes` that listens on `nodePort`. */
export function nodeDirectory({ data, port }: Place, nodePort: number): string {
  if (nodePort === port && data !== '' && hasNode(data)) return data;
  return join(data || DEFAULT_PARENT, String(nodePort));
}

/** Returns the number of nodes on consecutive ports that have run from this data directory before. */
export function formerNodeCount(place: Place): number {
  let count = 0;
  while (hasNode(nodeDirectory(place, place.port + count))) count++;
  return count;
}

/** Returns a warning if the data directory contains nodes other than the first `count` ones. */
export function unusedDirectoryWarnings(place: Place, count: number): string[] {
  const parent = place.data || DEFAULT_PARENT;
  const used = Array.from({ length: count }, (_, i) => String(place.port + i));
  const unused = namesIn(parent).filter(
    (name) => /^\d+$/.test(name) && !used.includes(name) && hasNode(join(parent, name)),
  );
  if (unused.length === 0) return [];
  return [
    `${parent} contains the directories of nodes that this command does not start: ${unused.join(', ')}. ` +
      'If the cluster still needs these nodes, start them with the former --processes and --port. ' +
      'Otherwise, remove them with `nuthatch cluster forget`, and delete their directories.',
  ];
}

/** Makes a node that runs without `--processes` continue as the first node of an earlier run with that option. */
export function withFormerDirectory(loaded: LoadedSettings): LoadedSettings {
  const { settings, warnings } = loaded;
  // The default directory is the same with and without the option, and other nodes may share its parent.
  if (!isOfCluster(settings) || settings.data === '') return loaded;
  const former = nodeDirectory(settings, settings.port);
  return {
    ...loaded,
    settings: hasNode(former) ? { ...settings, data: former } : settings,
    warnings: [...warnings, ...unusedDirectoryWarnings(settings, 1)],
  };
}

function hasNode(directory: string): boolean {
  return existsSync(join(directory, 'meta', 'identity'));
}

/** If the directory cannot be read, the nodes report that when they start. */
function namesIn(directory: string): string[] {
  try {
    return readdirSync(directory).sort();
  } catch {
    return [];
  }
}
