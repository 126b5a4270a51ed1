/** Defines tests of rules. Each test also checks that it fails when its rule is removed. */
import assert from 'node:assert/strict';
import { test } from 'vitest';
import { without } from './mutants.js';

/** Tests that `check` passes, and that it fails with each of the mutants that `rules` names. It must be synchronous. */
export function testRule(rules: string | readonly string[], what: string, check: () => void): void {
  test(what, () => {
    check();
    for (const rule of [rules].flat())
      assert.throws(() => without(rule, check), { name: /^(AssertionError|InvariantError)$/ }, rule);
  });
}
