/**
 * The memory that this process may use: that of the machine, or less if a cgroup limits it.
 *
 *   /proc/self/cgroup      the process's group: 0::/app.slice/x (version 2), 4:memory:/docker/ab12 (version 1)
 *   /proc/self/mountinfo   where each hierarchy is mounted, and its folder that is the root of the mount
 *
 * Surrounding groups limit a process, too. `process.constrainedMemory()` ignores these (libuv 1.46 to 1.51), and so
 * would miss the limit of a slice or pod. Source: cgroups(7), cgroup-v2.rst, proc_pid_mountinfo(5).
 */
import { readFileSync } from 'node:fs';
import { totalmem } from 'node:os';
import { join, posix } from 'node:path';

export interface MemoryLimit {
  readonly bytes: number;
  /** Undefined if it is the machine's memory. */
  readonly file: string | undefined;
}

export const DEFAULT_MEMORY_SHARE = 0.5;

/** `root` is put before every path, for tests. */
export function memoryLimit(root = '/', machineBytes: number = totalmem()): MemoryLimit {
  let limit: MemoryLimit = { bytes: machineBytes, file: undefined };
  const groups = lines(root, '/proc/self/cgroup');
  for (const mount of lines(root, '/proc/self/mountinfo')) {
    const hierarchy = memoryHierarchy(mount);
    if (hierarchy === undefined) continue;
    for (const file of limitFiles(hierarchy, groups)) {
      const text = read(root, file)?.trim() ?? '';
      // "max", and the huge number of version 1, mean no limit.
      const bytes = /^\d+$/.test(text) ? Number(text) : Infinity;
      if (bytes < limit.bytes) limit = { bytes, file };
    }
  }
  return limit;
}

export function defaultMemoryBytes(limit: MemoryLimit = memoryLimit()): number {
  return Math.floor(limit.bytes * DEFAULT_MEMORY_SHARE);
}

interface Hierarchy {
  readonly version: 1 | 2;
  readonly mountPoint: string;
  /** The folder of the hierarchy that is visible at the mount point. */
  readonly mountRoot: string;
}

/** `mount` is a line of mountinfo: "36 35 98:0 /root /mount/point options [fields...] - type source super-options". */
function memoryHierarchy(mount: string): Hierarchy | undefined {
  const [before, after] = mount.split(' - ');
  if (after === undefined) return undefined;
  // Spaces are written as octal escapes.
  const unescaped = (field: string): string =>
    field.replace(/\\([0-7]{3})/g, (_, octal: string) => String.fromCharCode(Number.parseInt(octal, 8)));
  const [, , , mountRoot = '', mountPoint = ''] = before.split(' ').map(unescaped);
  const [type, , superOptions = ''] = after.split(' ');
  if (type === 'cgroup2') return { version: 2, mountPoint, mountRoot };
  if (type === 'cgroup' && superOptions.split(',').includes('memory'))
    return { version: 1, mountPoint, mountRoot };
  return undefined;
}

/** The limit files of the process's group and of all visible groups above it. */
function limitFiles(hierarchy: Hierarchy, groups: readonly string[]): string[] {
  const { version, mountPoint, mountRoot } = hierarchy;
  const names = version === 2 ? ['memory.max', 'memory.high'] : ['memory.limit_in_bytes'];
  const files: string[] = [];
  let folder = visibleFolder(groupPath(groups, version), mountRoot);
  for (;;) {
    for (const name of names) files.push(posix.join(mountPoint, folder, name));
    if (folder === '/') return files;
    folder = posix.dirname(folder);
  }
}

function groupPath(groups: readonly string[], version: 1 | 2): string {
  for (const group of groups) {
    const [, id, controllers, path] = /^(\d+):([^:]*):(.*)$/.exec(group) ?? [];
    if (path === undefined) continue;
    if (version === 2 ? id === '0' && controllers === '' : controllers.split(',').includes('memory'))
      return path;
  }
  return '/';
}

/** The group's folder below the mount point, or the mount point if the group is outside of it. */
function visibleFolder(group: string, mountRoot: string): string {
  if (mountRoot === '/') return group.startsWith('/..') ? '/' : posix.normalize(group);
  if (group === mountRoot || group.startsWith(`${mountRoot}/`))
    return posix.normalize(`/${group.slice(mountRoot.length)}`);
  return '/';
}

function lines(root: string, path: string): string[] {
  return read(root, path)?.split('\n') ?? [];
}

/** Undefined if there is no such file. */
function read(root: string, path: string): string | undefined {
  try {
    return readFileSync(join(root, path), 'utf8');
  } catch {
    return undefined;
  }
}
