import assert from 'node:assert/strict';
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { describe, it } from 'vitest';
import { availableCores } from './available-cores.js';

/** Returns the number of cores on a machine that has 16 of them, and these files. */
function coresWith(files: Readonly<Record<string, string>>): number {
  const root = mkdtempSync(join(tmpdir(), 'nuthatch-'));
  try {
    for (const [path, text] of Object.entries(files)) {
      mkdirSync(dirname(join(root, path)), { recursive: true });
      writeFileSync(join(root, path), `${text}\n`);
    }
    return availableCores(root, 16);
  } finally {
    rmSync(root, { recursive: true });
  }
}

describe('availableCores', () => {
  const version2 = (own: string, parent = 'max 100000'): number =>
    coresWith({
      '/proc/self/cgroup': '0::/pod/container',
      '/proc/self/mountinfo': '29 23 0:26 / /sys/fs/cgroup rw - cgroup2 cgroup2 rw',
      '/sys/fs/cgroup/pod/cpu.max': parent,
      '/sys/fs/cgroup/pod/container/cpu.max': own,
    });
  const version1 = (quota: string): number =>
    coresWith({
      '/proc/self/cgroup': '5:cpuset:/other\n4:cpu,cpuacct:/docker/ab12',
      '/proc/self/mountinfo': '35 31 0:32 / /sys/fs/cgroup/cpu rw - cgroup cgroup rw,cpu,cpuacct',
      '/sys/fs/cgroup/cpu/docker/ab12/cpu.cfs_quota_us': quota,
      '/sys/fs/cgroup/cpu/docker/ab12/cpu.cfs_period_us': '50000',
    });

  it('is the number of cores of the machine unless a quota is lower', () => {
    assert.deepEqual([coresWith({}), version2('max 100000'), version1('-1')], [16, 16, 16]);
    assert.equal(version2('6400000 100000'), 16);
  });

  it('rounds a quota down, but not below 1', () => {
    assert.deepEqual([version2('250000 100000'), version2('50000 100000'), version1('150000')], [2, 1, 3]);
  });

  it('respects the quota of a parent group', () => {
    assert.equal(version2('800000 100000', '400000 100000'), 4);
  });
});
