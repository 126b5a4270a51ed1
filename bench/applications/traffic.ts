/** The requests of an application's users. The same seed gives the same requests, with and without the cache. */
import { Agent, type IncomingHttpHeaders, request } from 'node:http';
import { text } from 'node:stream/consumers';
import { Zipf } from '../load/zipf.js';
import { SeededRandom } from '../random.js';

export const USERS = 30;
/** A change of a user concerns only this many different items, so that carts keep a usual size. */
const ITEMS_PER_USER = 3;
const RANDOM_SEED = 1;
const REQUEST_TIMEOUT_MS = 60_000;

/** What seeding has created. An application may add fields for its own requests. */
export interface Seed {
  /** The token of the member of staff who changes the items. Without it, the users do that. */
  readonly staff?: string;
  /** Products or feature flags. */
  readonly items: readonly { readonly name: string }[];
  /** Categories or tags. */
  readonly groups: readonly string[];
  readonly users: readonly { readonly token: string }[];
}

/** What a request is about. Each kind of request uses only some of the fields, which are indexes into the lists of `Seed`. */
export interface Subject {
  readonly item: number;
  readonly group: number;
  readonly user: number;
  /** It is false for half of the visits, but matters only for public pages. */
  readonly isSignedIn: boolean;
}

/** The kinds of request. Their shares add up to 100. */
export interface Mix {
  readonly pages: Record<string, { share: number; of?: 'item' | 'group' | 'user'; isPublic?: boolean }>;
  /** `page` shows the change. The page of the first change must be cacheable, because the benchmark makes it stale on purpose. */
  readonly changes: Record<string, { share: number; of: 'item' | 'user'; page: string }>;
}

export type Visit = Subject & { readonly process: number } & (
    | { readonly page: string }
    | { readonly change: string }
  );

/** Sends a POST request if there is a body, and otherwise a GET request. The path can begin with another method, as in `PUT /a`. */
type Call = (
  path: string,
  body?: object,
  headers?: object,
) => Promise<{ headers: IncomingHttpHeaders; body: unknown }>;

/** The module api.mjs of an application. Each write stores a version. A read returns `page`, and the version of each change that it shows. */
export interface Api {
  readonly reads: Record<string, (call: Call, about: object) => Promise<Record<string, unknown>>>;
  readonly writes: Record<string, (call: Call, about: object, version: number) => Promise<unknown>>;
  headersOf(token: string): object;
  seed(callAs: (token?: string) => Call, users: number): Promise<Seed>;
}

/** Returns a function that draws the next `count` requests. */
export function traffic({ pages, changes }: Mix, seed: Seed): (count: number) => Visit[] {
  const random = new SeededRandom(RANDOM_SEED);
  const skewed = (count: number, exponent: number): (() => number) => {
    const [zipf, order] = [new Zipf(count, exponent, random), random.permutation(count)];
    return () => order[zipf.rank() - 1];
  };
  const item = skewed(seed.items.length, 1);
  const group = skewed(seed.groups.length, 1);
  const user = skewed(USERS, 0.5);
  const kinds = [
    ...Object.entries(pages).flatMap(([page, { share }]) => Array(share).fill({ page })),
    ...Object.entries(changes).flatMap(([change, { share }]) => Array(share).fill({ change })),
  ];
  // Kinds are dealt from shuffled decks, so that every 100 requests have exactly the same mix.
  let deck: number[] = [];
  const next = (): Visit => {
    if (deck.length === 0) deck = [...random.permutation(kinds.length)];
    const visit = { ...kinds[deck.pop() as number], item: item(), group: group(), user: user() };
    if (changes[visit.change]?.of === 'user') visit.item = visit.user + random.below(ITEMS_PER_USER);
    return { ...visit, isSignedIn: random.below(2) === 0, process: random.below(2) };
  };
  return (count) => Array.from({ length: count }, next);
}

/** Returns every page that the traffic can ask for. */
export function allPages({ pages }: Mix, seed: Seed): [page: string, Subject][] {
  return Object.entries(pages).flatMap(([page, { of }]) =>
    Array.from({ length: of === undefined ? 1 : seed[`${of}s`].length }, (_, n): [string, Subject] => [
      page,
      { item: n, group: n, user: n % USERS, isSignedIn: n % 2 === 0 },
    ]),
  );
}

const agent = new Agent({ keepAlive: true, timeout: 2_000 });

export function caller(api: Api, port: number, token?: string): Call {
  return (target, body, more) =>
    new Promise((resolve, reject) => {
      const headers = {
        'content-type': 'application/json',
        ...(token && api.headersOf(token)),
        ...more,
      };
      const [path, method = body ? 'POST' : 'GET'] = target.split(' ').reverse();
      const signal = AbortSignal.timeout(REQUEST_TIMEOUT_MS);
      request({ host: '127.0.0.1', port, path, method, headers, agent, signal }, (response) => {
        text(response).then((answer) => {
          if (Number(response.statusCode) < 300)
            resolve({ headers: response.headers, body: answer && JSON.parse(answer) });
          else
            reject(new Error(`${method} ${path} has failed with status ${response.statusCode}: ${answer}`));
        }, reject);
      })
        .on('error', reject)
        .end(body && JSON.stringify(body));
    });
}
