/**
 * Which product is famous: for a while, most customers want to see only that one.
 *
 *   warm ── 20 s ──> the first one, 40 s ── 20 s ──> the second one, 40 s ── ...
 */
const PAUSE_MS = 20_000;
const FAMOUS_MS = 40_000;
/** Spreads them over the products. */
const STEP = 1_327;

/** The index of a product; undefined if none is famous. @param {number} warmMs since the shop was warm @param {number} products */
export function famousAt(warmMs, products) {
  const round = Math.floor(warmMs / (PAUSE_MS + FAMOUS_MS));
  if (warmMs % (PAUSE_MS + FAMOUS_MS) < PAUSE_MS) return undefined;
  return ((round + 1) * STEP) % products;
}
