/**
 * Judges every answer of the shop, whoever has asked for it. A price is stale if the shop had confirmed its replacement before the
 * request began.
 */

/** The oldest changes are forgotten beyond this number. */
const MAX_OLD_PRICES = 10_000;

export class StalePrices {
  seen = 0;
  onSeen = () => {};
  /** When each price was replaced, by the product and the price. @type {Map<string, number>} */
  #replacedMs = new Map();

  /** Call this before a change, because the product may have had that price before. @param {number} id @param {number} priceCents */
  changing(id, priceCents) {
    this.#replacedMs.delete(`${id} ${priceCents}`);
  }

  /** @param {import('./queries.mjs').PriceChange} change @param {number} nowMs */
  changed({ id, priceCents, previousCents }, nowMs) {
    if (previousCents !== priceCents) this.#replacedMs.set(`${id} ${previousCents}`, nowMs);
    const [oldest = ''] = this.#replacedMs.keys();
    if (this.#replacedMs.size > MAX_OLD_PRICES) this.#replacedMs.delete(oldest);
  }

  /** @param {readonly { id: number, priceCents: number }[]} shown @param {number} startMs when the request began */
  judge(shown, startMs) {
    for (const { id, priceCents } of shown) {
      if ((this.#replacedMs.get(`${id} ${priceCents}`) ?? startMs) >= startMs) continue;
      this.seen++;
      this.onSeen();
    }
  }
}
