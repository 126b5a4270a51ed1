import assert from 'node:assert/strict';
import fc from 'fast-check';
import { test } from 'vitest';
import { Sources } from './sources.js';

const NODES = 2;
const TTL_MS = 50;

type Step =
  | { readonly kind: 'pass' | 'trusted'; readonly ms: number; readonly node: number }
  | { readonly kind: 'hit' | 'untrusted' | 'look'; readonly node: number };

const step: fc.Arbitrary<Step> = fc.oneof(
  fc.record({ kind: fc.constantFrom('pass', 'pass', 'trusted'), ms: fc.nat(40), node: fc.nat(NODES - 1) }),
  fc.record({ kind: fc.constantFrom('hit', 'hit', 'untrusted', 'look'), node: fc.nat(NODES - 1) }),
);

/** Tracks the exact staleness bound at each hit, and the bound at the next heartbeat, which is what gets reported. */
class Model {
  nowMs = 1_000;
  hits = 0;
  exactMs = 0;
  mostMs = 0;
  readonly sinceMs: (number | undefined)[] = Array(NODES).fill(undefined);
  readonly isHit: boolean[] = Array(NODES).fill(false);

  boundOf(node: number): number {
    const since = this.sinceMs[node];
    return since === undefined ? 0 : Math.min(TTL_MS, this.nowMs - since);
  }

  get boundMs(): number {
    return Math.max(...this.sinceMs.map((_, node) => this.boundOf(node)));
  }

  hit(): void {
    this.hits++;
    this.exactMs = Math.max(this.exactMs, this.boundMs);
    this.isHit.fill(true);
  }

  measure(node: number): void {
    if (this.isHit[node]) this.mostMs = Math.max(this.mostMs, this.boundOf(node));
  }

  ends(node: number, sinceMs: number | undefined): void {
    this.measure(node);
    this.isHit[node] = false;
    this.sinceMs[node] = sinceMs;
  }
}

test('the bound comes from the trusted node with the oldest heartbeat, and no hit exceeds the largest bound', () => {
  fc.assert(
    fc.property(fc.array(step, { maxLength: 60 }), (steps) => {
      const model = new Model();
      const sources = new Sources(TTL_MS, 100);
      for (const one of steps) {
        const { node } = one;
        if (one.kind === 'pass') model.nowMs += one.ms;
        else if (one.kind === 'hit') model.hit();
        else if (one.kind === 'trusted') {
          // The heartbeat was sent `ms` ago.
          const sinceMs = model.nowMs - one.ms;
          model.ends(node, sinceMs);
          sources.trust(node, sinceMs, undefined, model.nowMs, model.hits);
          assert.ok(sources.of(node).isTrustedOnPushes);
        } else if (one.kind === 'untrusted') {
          model.ends(node, undefined);
          sources.distrust(node, model.nowMs, model.hits);
          assert.ok(!sources.of(node).isTrustedOnPushes);
        } else {
          for (let each = 0; each < NODES; each++) model.measure(each);
          const { stalenessMs, largestStalenessMs } = sources.stats(model.nowMs, model.hits);
          assert.equal(stalenessMs, model.boundMs);
          assert.equal(largestStalenessMs, model.mostMs);
          assert.ok(largestStalenessMs >= model.exactMs, 'no hit exceeded the largest bound');
        }
      }
    }),
  );
});

test('a node that has not reported anything is not trusted', () => {
  const sources = new Sources(TTL_MS, 100);
  assert.equal(sources.of(1).renew(0), false);
  assert.deepEqual(sources.stats(1_000, 5), { stalenessMs: 0, largestStalenessMs: 0 });
});
