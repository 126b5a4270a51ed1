import assert from 'node:assert/strict';
import { test } from 'vitest';
import { AddressSpace } from './address-space.js';

const MIB = 2 ** 20;
const GIB = 2 ** 30;
const withMemory = (maxMemoryBytes: number) => ({ maxMemoryBytes, maxClientsBytes: -1 });
const usualSize = () => GIB;
const limitedTo = (bytes: number, isInCluster = false) =>
  new AddressSpace(isInCluster, bytes, usualSize, usualSize);

test('both remedies in the message let the node start, even if its process is larger the next time', () => {
  for (const isInCluster of [false, true]) {
    const smaller = new AddressSpace(isInCluster, 3 * GIB, () => GIB - 128 * MIB, usualSize);
    const problem = smaller.startProblem(withMemory(8 * GIB)) ?? '';
    const [, gib, mib] =
      /limited to 3.0 GB .* limit to (\d+) GB, or lower max-memory to (\d+)mb\.$/.exec(problem) ?? [];
    assert.equal(limitedTo(3 * GIB, isInCluster).startProblem(withMemory(Number(mib) * MIB)), undefined);
    assert.equal(limitedTo(Number(gib) * GIB, isInCluster).startProblem(withMemory(8 * GIB)), undefined);
  }
  assert.match(limitedTo(GIB).startProblem(withMemory(GIB)) ?? '', /Raise that limit to \d+ GB\.$/);
  assert.equal(limitedTo(Number.POSITIVE_INFINITY).startProblem(withMemory(30 * GIB)), undefined);
});

test('only the default limit for client buffers is lowered', () => {
  const space = limitedTo(1450 * MIB);
  assert.equal(space.reducedClientsBytes(withMemory(64 * MIB)), 64 * MIB);
  assert.notEqual(space.startProblem({ maxMemoryBytes: 64 * MIB, maxClientsBytes: 128 * MIB }), undefined);
  assert.equal(limitedTo(2 * GIB).reducedClientsBytes(withMemory(64 * MIB)), undefined);
});

test('the Lua engine and the keys cannot both be given the same room', () => {
  let usedBytes = GIB;
  const space = new AddressSpace(false, 13 * GIB, () => usedBytes);
  const create = () => (usedBytes += 10 * GIB);
  assert.throws(() => space.createEngine(withMemory(4 * GIB), create), RangeError);
  assert.throws(() => space.createEngine(withMemory(4 * GIB), assert.fail), RangeError);
  assert.equal(space.changeProblem(withMemory(4 * GIB)), undefined);

  // The garbage collector frees the first engine while the second one is created.
  space.createEngine(withMemory(64 * MIB), () => {});
  assert.match(space.changeProblem(withMemory(4 * GIB)) ?? '', /is limited to 13.0 GB/);
  space.createEngine(withMemory(64 * MIB), create);
  assert.equal(space.changeProblem(withMemory(64 * MIB)), undefined);
});
