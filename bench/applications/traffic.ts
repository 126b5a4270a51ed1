/** The requests of a shop's visitors and staff. The same seed gives the same requests, with and without the cache. */
import { Agent, type IncomingHttpHeaders, request } from 'node:http';
import { text } from 'node:stream/consumers';
import { Zipf } from '../load/zipf.js';
import { SeededRandom } from '../random.js';

/** The share of each kind of request, in percent. */
const READS = { product: 40, category: 22, cart: 13, menu: 8, search: 5, account: 5 };
const WRITES = { cart: 4, profile: 1, price: 1, description: 1 };
export const CUSTOMERS = 30;
/** Each customer buys only this many different products, so that carts keep a usual size. */
const PRODUCTS_PER_CART = 3;
const REQUEST_TIMEOUT_MS = 60_000;

export type Page = keyof typeof READS;
export type Change = keyof typeof WRITES;

/** What seeding has created. An application may add fields for its own requests. */
export interface Shop {
  /** The token of a member of staff. */
  readonly staff: string;
  readonly products: readonly { readonly name: string }[];
  readonly categories: readonly string[];
  readonly customers: readonly { readonly token: string }[];
}

/** What a request is about. Each kind of request uses only some of the fields, which are indexes into the lists of `Shop`. */
export interface Subject {
  readonly product: number;
  readonly category: number;
  readonly customer: number;
  /** Only half of the visitors of the catalog have signed in. */
  readonly isSignedIn: boolean;
}

export type Visit = Subject & { readonly process: number } & (
    | { readonly page: Page }
    | { readonly change: Change }
  );

/** Sends a POST request if there is a body, and otherwise a GET request. */
type Call = (
  path: string,
  body?: object,
  headers?: object,
) => Promise<{ headers: IncomingHttpHeaders; body: unknown }>;

/** The module api.mjs of a shop. Each write stores a version, and a read returns the versions that its page shows. */
export interface Api {
  readonly reads: Record<
    Page,
    (call: Call, about: object) => Promise<{ page: unknown } & Partial<Record<Change, number>>>
  >;
  readonly writes: Record<Change, (call: Call, about: object, version: number) => Promise<unknown>>;
  seed(callAs: (token?: string) => Call, customers: number): Promise<Shop>;
}

/** Returns a function that draws the next `count` requests. */
export function traffic(shop: Shop, seed: number): (count: number) => Visit[] {
  const random = new SeededRandom(seed);
  const skewed = (count: number, exponent: number): (() => number) => {
    const [zipf, order] = [new Zipf(count, exponent, random), random.permutation(count)];
    return () => order[zipf.rank() - 1];
  };
  const product = skewed(shop.products.length, 1);
  const category = skewed(shop.categories.length, 1);
  const customer = skewed(CUSTOMERS, 0.5);
  const kinds = [
    ...Object.entries(READS).flatMap(([page, share]) => Array(share).fill({ page })),
    ...Object.entries(WRITES).flatMap(([change, share]) => Array(share).fill({ change })),
  ];
  // Kinds are dealt from shuffled decks, so that every 100 requests have exactly the same mix.
  let deck: number[] = [];
  const next = (): Visit => {
    if (deck.length === 0) deck = [...random.permutation(kinds.length)];
    const visit = {
      ...kinds[deck.pop() as number],
      product: product(),
      category: category(),
      customer: customer(),
    };
    if (visit.change === 'cart') visit.product = visit.customer + random.below(PRODUCTS_PER_CART);
    return { ...visit, isSignedIn: random.below(2) === 0, process: random.below(2) };
  };
  return (count) => Array.from({ length: count }, next);
}

/** Returns every page that the traffic can ask for. */
export function allPages({ products, categories, customers }: Shop): [Page, Subject][] {
  const counts = {
    product: products,
    search: products,
    category: categories,
    cart: customers,
    account: customers,
    menu: [0],
  };
  return Object.entries(counts).flatMap(([page, list]) =>
    list.map((_, n): [Page, Subject] => [
      page as Page,
      { product: n, category: n, customer: n % CUSTOMERS, isSignedIn: n % 2 === 0 },
    ]),
  );
}

const agent = new Agent({ keepAlive: true, timeout: 2_000 });

export function caller(port: number, token?: string): Call {
  return (path, body, more) =>
    new Promise((resolve, reject) => {
      const headers = {
        'content-type': 'application/json',
        ...(token && { authorization: `Bearer ${token}` }),
        ...more,
      };
      const [method, signal] = [body ? 'POST' : 'GET', AbortSignal.timeout(REQUEST_TIMEOUT_MS)];
      request({ host: '127.0.0.1', port, path, method, headers, agent, signal }, (response) => {
        text(response).then((answer) => {
          if (response.statusCode === 200) resolve({ headers: response.headers, body: JSON.parse(answer) });
          else
            reject(new Error(`${method} ${path} has failed with status ${response.statusCode}: ${answer}`));
        }, reject);
      })
        .on('error', reject)
        .end(body && JSON.stringify(body));
    });
}
