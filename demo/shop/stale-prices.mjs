/**
 * Judges every answer of the shop, whoever has asked for it. A price is stale if the shop had confirmed its replacement before the
 * request began. Prices are told apart by the version of their row, because a product can get an earlier price again.
 */

/** The oldest changes are forgotten beyond this number. */
const MAX_OLD_PRICES = 10_000;

export class StalePrices {
  seen = 0;
  onSeen = () => {};
  /** When each price was replaced, by the product and its version. @type {Map<string, number>} */
  #replacedMs = new Map();

  /** @param {import('./queries.mjs').PriceChange} change @param {number} nowMs */
  changed({ id, previousVersion }, nowMs) {
    this.#replacedMs.set(`${id} ${previousVersion}`, nowMs);
    const [oldest = ''] = this.#replacedMs.keys();
    if (this.#replacedMs.size > MAX_OLD_PRICES) this.#replacedMs.delete(oldest);
  }

  /** @param {readonly { id: number, version: string }[]} shown @param {number} startMs when the request began */
  judge(shown, startMs) {
    for (const { id, version } of shown) {
      if ((this.#replacedMs.get(`${id} ${version}`) ?? startMs) >= startMs) continue;
      this.seen++;
      this.onSeen();
    }
  }
}
