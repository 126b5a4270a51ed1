/**
 * Sends requests to a shop, and judges its answers.
 *
 * Each write raises the version of one thing, such as the price of a product or the number of items in a cart. Writes to the
 * same thing take turns. A read is stale if it shows a lower version than was acknowledged before it began, by any process.
 */
import { isDeepStrictEqual } from 'node:util';
import { type Api, type Change, caller, type Page, type Shop, type Subject } from './traffic.js';

export class Judge {
  /** The number of reads that show a thing which had been written before, and how many of them were stale. */
  readonly reads = { judged: 0, stale: 0 };
  /** The number of pages that were compared with those of the twin, and how many of them differed. */
  readonly pages = { compared: 0, different: 0 };
  /** Describes each wrong answer. */
  readonly findings: string[] = [];
  readonly #api: Api;
  readonly #shop: Shop;
  readonly #acknowledged = new Map<string, number>();
  readonly #lastWrites = new Map<string, Promise<unknown>>();

  constructor(api: Api, shop: Shop) {
    this.#api = api;
    this.#shop = shop;
  }

  async read(port: number, page: Page, subject: Subject): Promise<unknown> {
    const before = new Map(this.#acknowledged);
    const isSignedIn = subject.isSignedIn || page === 'cart' || page === 'account';
    const call = caller(port, isSignedIn ? this.#shop.customers[subject.customer].token : undefined);
    const { page: answer, ...versions } = await this.#api.reads[page](call, this.#about(subject));
    const written = Object.entries(versions)
      .map(([change, shown]) => ({ thing: thingOf(change as Change, subject), shown }))
      .filter(({ thing }) => before.has(thing));
    const stale = written.find(({ thing, shown }) => !(shown >= (before.get(thing) as number)));
    if (written.length > 0) this.reads.judged++;
    if (stale !== undefined) {
      this.reads.stale++;
      this.findings.push(
        `The ${stale.thing} had version ${stale.shown} instead of ${before.get(stale.thing)}.`,
      );
    }
    return answer;
  }

  /** Returns the duration of the request in milliseconds, without the wait for its turn. */
  write(port: number, change: Change, subject: Subject): Promise<number> {
    const thing = thingOf(change, subject);
    const token = isByStaff(change) ? this.#shop.staff : this.#shop.customers[subject.customer].token;
    const write = Promise.resolve(this.#lastWrites.get(thing)).then(async () => {
      const [version, startMs] = [(this.#acknowledged.get(thing) ?? 0) + 1, performance.now()];
      await this.#api.writes[change](caller(port, token), this.#about(subject), version);
      this.#acknowledged.set(thing, version);
      return performance.now() - startMs;
    });
    this.#lastWrites.set(thing, write);
    return write;
  }

  /** Compares a page of each process with that of the twin, which reads the same database without the cache. */
  async compare(ports: readonly number[], twinPort: number, page: Page, subject: Subject): Promise<void> {
    const [expected, ...answers] = await Promise.all(
      [twinPort, ...ports].map((port) => this.read(port, page, subject)),
    );
    for (const answer of answers) {
      this.pages.compared++;
      if (isDeepStrictEqual(answer, expected)) continue;
      this.pages.different++;
      this.findings.push(
        `The ${page} page was\n${JSON.stringify(answer)}\ninstead of\n${JSON.stringify(expected)}`,
      );
    }
  }

  #about({ product, category, customer }: Subject): object {
    const shop = this.#shop;
    const term = /[a-z]{3,}/i.exec(shop.products[product].name)?.[0].toLowerCase();
    return {
      shop,
      term,
      product: shop.products[product],
      category: shop.categories[category],
      customer: shop.customers[customer],
    };
  }
}

function isByStaff(change: Change): boolean {
  return change === 'price' || change === 'description';
}

function thingOf(change: Change, { product, customer }: Subject): string {
  return isByStaff(change) ? `${change} of product ${product}` : `${change} of customer ${customer}`;
}
