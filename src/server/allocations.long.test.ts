// @runs in the background
/** Garbage costs time, so the usual commands make hardly any. */
import assert from 'node:assert/strict';
import { test } from 'vitest';
import { allocatedBytes } from './allocations.testkit.js';

/** Bytes for each command, on the version of Node.js that allocates the most. */
const usual = {
  GET: 2,
  SET: 1,
  'SET with lifetime': 33,
  'SET during a load': 1,
  'MGET of 10 keys': 30,
  DEL: 1,
  INCR: 1,
  'LEASE.GET': 1,
} as const;

/** The smallest object takes 16 bytes. */
const MARGIN = 12;

test('commands allocate no more heap than usual', async () => {
  const allocated = await allocatedBytes();
  const most = (name: keyof typeof usual): number => usual[name] + MARGIN;
  const names = Object.keys(usual) as (keyof typeof usual)[];
  const excess = names.filter((name) => allocated[name] > most(name));
  assert.deepEqual(
    excess.map((name) => `${name}: ${allocated[name]} bytes, at most ${most(name)} are allowed`),
    [],
  );
  assert.ok(allocated['GET and an object'] > most('GET'), 'one more object for a GET is noticed');
});
