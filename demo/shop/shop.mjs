/**
 * The shop's HTTP server: JSON for programs, pages for browsers.
 *
 *   GET  /                        the start page
 *   GET  /products/:id            a product
 *   GET  /categories/:slug?page=  its products, the best-loved first
 *   GET  /search?q=               products whose names begin so
 *   POST /products/:id/price      { "price": 24.9 }
 *   POST /comparisons/:name       runs `stampede` or `price`, which are the buttons of the start page
 *   GET  /stats                   figures, as JSON
 *
 * It listens on the loopback address only, since everybody may change prices.
 */
import { once } from 'node:events';
import { createServer } from 'node:http';
import { resultHtml } from './comparison-cards.mjs';
import { isComparison } from './comparisons.mjs';
import { Latencies } from './latencies.mjs';
import { categoryPage, errorPage, layout, productPage, searchPage, startPage } from './pages.mjs';
import { StalePrices } from './stale-prices.mjs';

const USUAL_PORT = 8080;
/** Longer than clients keep idle connections. */
const KEEP_ALIVE_MS = 60_000;
const MAX_BODY_BYTES = 1_000;
const MAX_SEARCH_CHARS = 40;
/** Ids of products are ints of PostgreSQL. */
const MAX_ID = 2_147_483_647;
const MAX_PAGE = 1_000;
const MAX_PRICE = 10_000;
/** For clients that are turned away during overload. */
const RETRY_SECONDS = '1';

/**
 * @typedef {{ url: string, reads: number, requests: number, failures: number, priceChanges: number, stalePrices: StalePrices, latencies: Latencies }} ShopCounts
 * @typedef {{ data: unknown, shown?: readonly import('./queries.mjs').Card[], page?: () => import('./pages.mjs').Page }} Answer
 */

/** The client gets the message. */
class HttpError extends Error {
  /** @param {number} status @param {string} message */
  constructor(status, message) {
    super(message);
    this.status = status;
  }
}

/**
 * @param {import('./catalog.mjs').Catalog} catalog
 * @param {import('./comparisons.mjs').Comparisons} comparisons
 * @param {() => object} figures
 * @param {import('./settings.mjs').Settings} settings
 * @returns {Promise<ShopCounts & { stop: () => Promise<void> }>}
 */
export async function startShop(catalog, comparisons, figures, { port, dashboardUrl }) {
  const server = createServer((request, response) => void handle(request, response));
  server.keepAliveTimeout = KEEP_ALIVE_MS;
  await listen(server, port);
  const address = /** @type {import('node:net').AddressInfo} */ (server.address());
  const shop = {
    url: `http://127.0.0.1:${address.port}`,
    reads: 0,
    requests: 0,
    failures: 0,
    priceChanges: 0,
    stalePrices: new StalePrices(),
    latencies: new Latencies(),
    async stop() {
      const closed = once(server, 'close');
      server.close();
      server.closeAllConnections();
      await closed;
    },
  };
  return shop;

  /** @param {import('node:http').IncomingMessage} request @param {import('node:http').ServerResponse} response */
  async function handle(request, response) {
    const start = performance.now();
    const wantsPage = request.headers.accept?.includes('text/html') === true;
    let status = 200;
    let body;
    let isPage;
    try {
      const answer = await route(request);
      shop.stalePrices.judge(answer.shown ?? [], start);
      ({ body, isPage } = textOf(answer, wantsPage, dashboardUrl));
    } catch (error) {
      const answer = answerOf(error);
      status = answer.status;
      ({ body, isPage } = textOf(answer, wantsPage, dashboardUrl));
      if (status >= 500) shop.failures++;
    }
    response.statusCode = status;
    response.setHeader(
      'content-type',
      isPage ? 'text/html; charset=utf-8' : 'application/json; charset=utf-8',
    );
    response.setHeader('cache-control', 'no-store');
    if (response.statusCode === 503) response.setHeader('retry-after', RETRY_SECONDS);
    response.end(body);
    if (request.url === '/stats' || request.url?.startsWith('/comparisons/')) return;
    shop.requests++;
    shop.latencies.add(performance.now() - start);
  }

  /** @param {import('node:http').IncomingMessage} request @returns {Promise<Answer>} */
  async function route(request) {
    if (!URL.canParse(request.url ?? '/', shop.url) || request.url?.includes('%00')) throw new URIError();
    const url = new URL(request.url ?? '/', shop.url);
    const [, first, second, third, ...more] = url.pathname.split('/');
    const isGet = request.method === 'GET' || request.method === 'HEAD';
    if (more.length > 0) throw nothingAt(url);
    if (first === 'comparisons' && second !== undefined && isComparison(second) && third === undefined) {
      if (request.method !== 'POST') throw new HttpError(405, 'Comparisons are run with POST.');
      // The body means nothing, but reading it rejects the requests of other sites.
      await bodyOf(request);
      return compare(second);
    }
    if (third === undefined) {
      if (!isGet) throw new HttpError(405, 'This URL supports only GET.');
      if (first === '' && second === undefined) return showStart();
      if (first === 'stats' && second === undefined) return { data: figures() };
      if (first === 'search' && second === undefined) return showSearch(url.searchParams.get('q') ?? '');
      if (first === 'products' && second !== undefined) return showProduct(idOf(second));
      if (first === 'categories' && second !== undefined)
        return showCategory(decodeURIComponent(second), url.searchParams.get('page') ?? '1');
    }
    if (first === 'products' && second !== undefined && third === 'price') {
      if (request.method !== 'POST') throw new HttpError(405, 'Prices are changed with POST.');
      return changePrice(idOf(second), await bodyOf(request));
    }
    throw nothingAt(url);
  }

  /** @returns {Promise<Answer>} */
  async function showStart() {
    shop.reads++;
    const categories = (await catalog.categories()) ?? [];
    return { data: { categories }, page: () => startPage(categories, dashboardUrl !== undefined) };
  }

  /** @param {number} id @returns {Promise<Answer>} */
  async function showProduct(id) {
    shop.reads++;
    const product = await catalog.products.get(id);
    if (product === undefined) throw new HttpError(404, `There is no product ${id}.`);
    return { data: product, shown: [product], page: () => productPage(product) };
  }

  /** @param {string} slug @param {string} text @returns {Promise<Answer>} */
  async function showCategory(slug, text) {
    const page = Number(text);
    if (!Number.isInteger(page) || page < 1 || page > MAX_PAGE)
      throw new HttpError(400, `The page must be a number from 1 to ${MAX_PAGE}, but is "${text}".`);
    shop.reads++;
    const found = await catalog.categoryPages.get([slug, page]);
    if (found === undefined) throw new HttpError(404, `There is no page ${page} of a category "${slug}".`);
    return { data: found, shown: found.products, page: () => categoryPage(found) };
  }

  /** @param {string} text @returns {Promise<Answer>} */
  async function showSearch(text) {
    const prefix = text.trim().replace(/\s+/g, ' ').toLowerCase();
    if (prefix.length > MAX_SEARCH_CHARS)
      throw new HttpError(
        400,
        `The search term can have at most ${MAX_SEARCH_CHARS} characters, but has ${prefix.length}. Try /search?q=sun.`,
      );
    if (prefix !== '') shop.reads++;
    const products = prefix === '' ? [] : await catalog.searches.get(prefix);
    return { data: { q: prefix, products }, shown: products, page: () => searchPage(prefix, products) };
  }

  /** @param {import('./comparisons.mjs').ComparisonName} name @returns {Promise<Answer>} */
  async function compare(name) {
    const comparison = await comparisons.run(name).catch((error) => {
      throw new HttpError(503, `The comparison could not be completed. ${error.message}`);
    });
    return { data: { ...comparison, html: resultHtml(name, comparison) } };
  }

  /** @param {number} id @param {string} body @returns {Promise<Answer>} */
  async function changePrice(id, body) {
    const priceCents = Math.round(priceOf(body) * 100);
    try {
      const change = await catalog.changePrice(id, priceCents);
      if (change === undefined) throw new HttpError(404, `There is no product ${id}.`);
      shop.priceChanges++;
      shop.stalePrices.changed(change, performance.now());
      return { data: change };
    } catch (error) {
      // The price was changed. The cache is invalidated as soon as it can be reached.
      if (/** @type {any} */ (error)?.code === 'INVALIDATION_PENDING') shop.priceChanges++;
      throw error;
    }
  }
}

/**
 * @param {import('node:http').Server} server
 * @param {number | undefined} port 0: a free one; undefined: the usual one, or a free one if that is taken
 */
async function listen(server, port) {
  server.listen(port ?? USUAL_PORT, '127.0.0.1');
  try {
    await once(server, 'listening');
  } catch (error) {
    if (port !== undefined) throw error;
    await listen(server, 0);
  }
}

/** @param {URL} url */
function nothingAt(url) {
  return new HttpError(
    404,
    `There is nothing at ${url.pathname}. Try /, /products/1, /categories/blues, /search?q=sun, /stats.`,
  );
}

/** @param {string} text */
function idOf(text) {
  const id = Number(text);
  if (/^\d+$/.test(text) && id >= 1 && id <= MAX_ID) return id;
  throw new HttpError(400, `The product id must be a positive integer, but is "${text}".`);
}

/** @param {string} body */
function priceOf(body) {
  let price;
  try {
    price = JSON.parse(body)?.price;
  } catch {}
  if (typeof price === 'number' && price >= 0.01 && price <= MAX_PRICE) return price;
  throw new HttpError(400, `Send JSON with a price from 0.01 to ${MAX_PRICE}: {"price": 24.9}.`);
}

/**
 * Requires the content type of JSON, which pages of other sites cannot send here.
 *
 * @param {import('node:http').IncomingMessage} request
 */
async function bodyOf(request) {
  if (request.headers['content-type']?.startsWith('application/json') !== true)
    throw new HttpError(415, 'Send the header "content-type: application/json".');
  let body = '';
  request.setEncoding('utf8');
  for await (const chunk of request) {
    body += chunk;
    if (body.length > MAX_BODY_BYTES)
      throw new HttpError(413, `The body is longer than ${MAX_BODY_BYTES} bytes.`);
  }
  return body;
}

/** @param {Answer} answer @param {boolean} wantsPage @param {string | undefined} dashboardUrl */
function textOf({ data, page }, wantsPage, dashboardUrl) {
  const isPage = wantsPage && page !== undefined;
  return { isPage, body: isPage ? layout(page(), dashboardUrl) : `${JSON.stringify(data)}\n` };
}

/** @param {any} error @returns {Answer & { status: number }} */
function answerOf(error) {
  const [status, message] =
    error instanceof HttpError
      ? [error.status, error.message]
      : error instanceof URIError
        ? [400, 'The address is not well-formed.']
        : error?.code === 'INVALIDATION_PENDING'
          ? [202, 'The price is changed; other shops may show the old one until the cache can be reached.']
          : error?.code === 'LOAD_SHED'
            ? [503, 'Too many people want something that is not in the cache. Try again.']
            : [500, `The shop could not answer: ${error?.message}`];
  return { status, data: { status, message }, page: () => errorPage(status, message) };
}
