import assert from 'node:assert/strict';
import { it } from 'vitest';
import { famousAt } from './fame.mjs';

it('another product becomes famous each minute, for 40 seconds', () => {
  const seconds = Array.from({ length: 240 }, (_, second) => famousAt(second * 1_000, 4_909));
  const famous = seconds.filter((product) => product !== undefined);
  assert.equal(famous.length, 160);
  assert.equal(new Set(famous).size, 4);
  assert.deepEqual(
    [seconds[19], seconds[20], seconds[59], seconds[60]],
    [undefined, 1_327, 1_327, undefined],
  );
});
