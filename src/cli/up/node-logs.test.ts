import assert from 'node:assert/strict';
import { existsSync, mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, describe, it } from 'vitest';
import { eventually } from '#test/harness/eventually.js';
import { makeFolder } from '../../server/index.js';
import { outputWritten } from '../terminal/output.js';
import { logFile, shownLogLine } from './node-logs.js';
import { readShape, writeShape } from './up-shape.js';

const folder = mkdtempSync(join(tmpdir(), 'nuthatch-up-test-'));
afterAll(async () => {
  // Windows cannot remove a directory while one of its files is open.
  await outputWritten();
  rmSync(folder, { recursive: true });
});

describe('logs of nodes', () => {
  it('shows warnings and errors with the name of the node', () => {
    const line = (entry: object) => shownLogLine('node 1', JSON.stringify(entry));
    assert.equal(line({ level: 'info', message: 'ready' }), undefined);
    assert.equal(
      line({ level: 'warn', time: 't', pid: 1, message: 'late', ms: 7 }),
      'node 1  warn: late {"ms":7}',
    );
    assert.equal(
      line({ level: 'error', message: 'a', error: { message: 'b', stack: 'b\n  at c' } }),
      'node 1  error: a: b\n  at c',
    );
    assert.equal(shownLogLine('node 1', 'no \u001b[2JJSON'), 'node 1  no  [2JJSON');
    assert.equal(shownLogLine('node 1', 'null'), undefined);
  });

  it('keeps two files of limited size', async () => {
    const read = (name: string): string => readFileSync(join(folder, name), 'utf8');
    const log = logFile(folder, 100);
    for (let i = 0; i < 40; i++) {
      log.write(`line ${i} ${'.'.repeat(10)}\n`);
      await outputWritten();
    }
    await eventually(() => existsSync(join(folder, 'log')) && read('log').includes('line 39'));
    const [now, old] = [read('log'), read('log.old')];
    assert.ok(now.length <= 120 && old.length <= 120);
    assert.match(old + now, /line 38 .*line 39/s);
    logFile(folder, 1000).write('more\n');
    await eventually(() => read('log') === `${now}more\n`);
  });

  it('counts the lines that it cannot write', async () => {
    const log = logFile(join(folder, 'none'));
    await new Promise<void>((resolve) => log.write('x\n', resolve));
    assert.equal(log.dropped, 1);
  });
});

describe('data directory of nuthatch up', () => {
  it('keeps the size and the port of the cluster', () => {
    const data = join(folder, 'data');
    assert.equal(readShape(data), undefined);
    makeFolder(data);
    writeShape(data, { shards: 3, replicas: 1, port: 7000 });
    assert.deepEqual(readShape(data), { shards: 3, replicas: 1, port: 7000 });
    writeShape(data, { shards: 3, replicas: 1, port: 7000, nodes: [1, 2, 5] });
    assert.deepEqual(readShape(data)?.nodes, [1, 2, 5]);
    for (const nodes of [[], [2], [1, 3, 3], [1, 2.5], 7 as never]) {
      writeShape(data, { shards: 3, replicas: 1, port: 7000, nodes });
      assert.throws(() => readShape(data), /is damaged\. Delete/);
    }
    assert.throws(() => {
      writeShape(data, { shards: 'x' as never, replicas: 1, port: 7000 });
      readShape(data);
    }, /is damaged\. Delete/);
  });
});
