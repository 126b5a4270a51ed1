/** Tests of rules. Each also checks that it fails when the rule is left out. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { without } from './mutants.js';

/** `rules`: names of mutants. `check` must be synchronous. */
export function testRule(rules: string | readonly string[], what: string, check: () => void): void {
  test(what, () => {
    check();
    for (const rule of [rules].flat())
      assert.throws(() => without(rule, check), { name: /^(AssertionError|InvariantError)$/ }, rule);
  });
}
