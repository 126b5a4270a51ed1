/**
 * Reads the files of the cgroups that limit this process.
 *
 *   /proc/self/cgroup      the process's group: 0::/app.slice/x (version 2), 4:memory:/docker/ab12 (version 1)
 *   /proc/self/mountinfo   where each hierarchy is mounted, and its folder that is the root of the mount
 *
 * Surrounding groups limit a process, too. Source: cgroups(7), cgroup-v2.rst, proc_pid_mountinfo(5).
 */
import { readFileSync } from 'node:fs';
import { join, posix } from 'node:path';

type Controller = 'memory' | 'cpu';

export interface Cgroup {
  readonly version: 1 | 2;
  readonly directory: string;
  /** Returns the trimmed contents of a file of the group, or an empty string if there is no such file. */
  read(name: string): string;
}

/** Returns the group of this process and all visible groups above it. `root` is put before every path, for tests. */
export function cgroups(controller: Controller, root: string): Cgroup[] {
  const groups = lines(root, '/proc/self/cgroup');
  const found: Cgroup[] = [];
  for (const mount of lines(root, '/proc/self/mountinfo')) {
    const hierarchy = hierarchyOf(mount, controller);
    if (hierarchy === undefined) continue;
    const { version, mountPoint, mountRoot } = hierarchy;
    for (
      let folder = visibleFolder(groupPath(groups, version, controller), mountRoot);
      ;
      folder = posix.dirname(folder)
    ) {
      const directory = posix.join(mountPoint, folder);
      found.push({
        version,
        directory,
        read: (name) => read(root, posix.join(directory, name))?.trim() ?? '',
      });
      if (folder === '/') break;
    }
  }
  return found;
}

interface Hierarchy {
  readonly version: 1 | 2;
  readonly mountPoint: string;
  /** The folder of the hierarchy that is visible at the mount point. */
  readonly mountRoot: string;
}

/** `mount` is a line of mountinfo: "36 35 98:0 /root /mount/point options [fields...] - type source super-options". */
function hierarchyOf(mount: string, controller: Controller): Hierarchy | undefined {
  const [before, after] = mount.split(' - ');
  if (after === undefined) return undefined;
  // Spaces are written as octal escapes.
  const unescaped = (field: string): string =>
    field.replace(/\\([0-7]{3})/g, (_, octal: string) => String.fromCharCode(Number.parseInt(octal, 8)));
  const [, , , mountRoot = '', mountPoint = ''] = before.split(' ').map(unescaped);
  const [type, , superOptions = ''] = after.split(' ');
  if (type === 'cgroup2') return { version: 2, mountPoint, mountRoot };
  if (type === 'cgroup' && superOptions.split(',').includes(controller))
    return { version: 1, mountPoint, mountRoot };
  return undefined;
}

function groupPath(groups: readonly string[], version: 1 | 2, controller: Controller): string {
  for (const group of groups) {
    const [, id, controllers, path] = /^(\d+):([^:]*):(.*)$/.exec(group) ?? [];
    if (path === undefined) continue;
    if (version === 2 ? id === '0' && controllers === '' : controllers.split(',').includes(controller))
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
