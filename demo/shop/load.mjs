/**
 * Simulates customers: they view products, a few of them far more often than most, browse and search. Sometimes the price
 * of one of these products changes, and they read it back, so that stale-prices.mjs has something to judge. Now and then one product is
 * famous, and most requests are for that: see fame.mjs.
 *
 * If the shop is slow, requests are skipped and counted, not queued. While the shop warms up, fewer run at a time, and
 * neither skipped nor slow ones are counted.
 *
 * A watch counts the outcomes of a period, such as a failover. Prices change more often in that period, because it
 * would otherwise be too short to contain a change, and could not show a stale price.
 */
import { Agent, request } from 'node:http';
import { famousAt } from './fame.mjs';
import { families } from './paints.mjs';
import { pick, randomFrom, zipf } from './random.mjs';
import { WarmUp } from './warm-up.mjs';

const MAX_IN_FLIGHT = 64;
/** While the cache is empty, each request is a query, and more of them would only wait for each other. */
const MAX_COLD_IN_FLIGHT = 8;
const TICK_MS = 20;
/** After a pause of the process, only requests of this time are sent. */
const MAX_TICK_MS = 200;
const TIMEOUT_MS = 10_000;
const CHANGES_PER_VIEW = 1 / 130;
/** The interval between price changes while a watch is open. Each change makes the database reload several pages. */
const WATCHED_CHANGE_MS = 250;
/** Of all requests while a product is famous. */
const FAMOUS_SHARE = 0.8;
/** Each category has this many. */
const PAGES_LOOKED_AT = 4;
const SEED = 7;

/**
 * @typedef {object} LoadCounts
 * @property {number} rate
 * @property {boolean} isWarm
 * @property {{ id: number, name: string } | null} famous
 * @property {number} sent
 * @property {number} skipped
 * @property {number} failed
 * @property {string} problem the last one
 * @property {{ read: number, change: number }} slowestMs the slowest answer to a GET, and to a change of a price
 * @property {number} checked changes after which the product was viewed
 * @property {number} oldSeen the stale prices that the shop has reported
 */

/**
 * @typedef {object} Watch
 * @property {number} requests the requests that have finished, including the failed ones
 * @property {number} failed
 * @property {number} skipped
 * @property {number} checked
 * @property {number} oldSeen
 * @property {boolean} isOver
 */

/** @typedef {ReturnType<typeof startLoad>} Load */

/**
 * Sends `rate` requests a second until it is stopped.
 *
 * @param {{ url: string, rate: number, colors: readonly { name: string }[], seed?: number }} options
 */
export function startLoad({ url, rate, colors, seed = SEED }) {
  const agent = new Agent({ keepAlive: true, maxSockets: MAX_IN_FLIGHT });
  const nextPath = customers(colors, randomFrom(seed));
  const random = randomFrom(seed + 1);
  const load = {
    rate,
    isWarm: false,
    /** @type {LoadCounts['famous']} */
    famous: null,
    sent: 0,
    skipped: 0,
    failed: 0,
    problem: '',
    slowestMs: { read: 0, change: 0 },
    checked: 0,
    oldSeen: 0,
    countStale: () => count('oldSeen'),
    watch,
    unwatch,
    stop,
  };
  /** @type {Set<Watch>} */
  const watches = new Set();
  /** The views and price changes in flight. @type {Set<Promise<unknown>>} */
  const visits = new Set();
  /** Products whose price is being changed. @type {Set<string>} */
  const changing = new Set();
  let inFlight = 0;
  let due = 0;
  let changedMs = 0;
  let isStopped = false;
  let beforeMs = performance.now();
  const warmUp = new WarmUp(beforeMs);
  /** @type {number | undefined} */
  let warmMs;

  const timer = setInterval(() => {
    const nowMs = performance.now();
    due += (Math.min(nowMs - beforeMs, MAX_TICK_MS) * rate) / 1000;
    beforeMs = nowMs;
    load.isWarm = warmUp.isOver(nowMs);
    if (load.isWarm) load.famous = famousProduct(nowMs - (warmMs ??= nowMs));
    for (; due >= 1; due--) {
      if (!load.isWarm && inFlight >= MAX_COLD_IN_FLIGHT) warmUp.late(nowMs);
      else if (inFlight >= MAX_IN_FLIGHT) count('skipped');
      else if (load.famous !== null && random() < FAMOUS_SHARE) visit(`/products/${load.famous.id}`);
      else visit(nextPath());
    }
  }, TICK_MS);
  return load;

  /** Returns counters that start at 0, and that count until they are passed to `unwatch`. @returns {Watch} */
  function watch() {
    const counts = { requests: 0, failed: 0, skipped: 0, checked: 0, oldSeen: 0, isOver: false };
    watches.add(counts);
    return counts;
  }

  /** Stops counting when the visits that are now in flight have finished. @param {Watch} counts */
  async function unwatch(counts) {
    await Promise.all(visits);
    watches.delete(counts);
    counts.isOver = true;
  }

  /** @param {'failed' | 'skipped' | 'checked' | 'oldSeen'} outcome */
  function count(outcome) {
    for (const counts of [load, ...watches]) counts[outcome]++;
  }

  function stop() {
    isStopped = true;
    clearInterval(timer);
    agent.destroy();
  }

  /** @param {number} sinceWarmMs */
  function famousProduct(sinceWarmMs) {
    const index = famousAt(sinceWarmMs, colors.length);
    return index === undefined ? null : { id: index + 1, name: colors[index]?.name ?? '' };
  }

  /** A few of the views of products also change the price. @param {string} path */
  function visit(path) {
    const changes = path.startsWith('/products/') && !changing.has(path) && isChangeDue();
    const done = (changes ? changePrice(path) : send('GET', path)).finally(() => visits.delete(done));
    visits.add(done);
  }

  function isChangeDue() {
    if (random() < CHANGES_PER_VIEW) return true;
    // A change waits for the failover, so the changes must leave room for the views.
    const hasRoom = changing.size < (load.isWarm ? MAX_IN_FLIGHT : MAX_COLD_IN_FLIGHT) / 2;
    return watches.size > 0 && hasRoom && performance.now() - changedMs >= WATCHED_CHANGE_MS;
  }

  /** Changes a price and reads it back. @param {string} path */
  async function changePrice(path) {
    changing.add(path);
    changedMs = performance.now();
    await send('GET', path);
    const price = (1000 + Math.floor(random() * 5000)) / 100;
    const changed = await send('POST', `${path}/price`, JSON.stringify({ price }));
    if (changed !== undefined && (await send('GET', path)) !== undefined) count('checked');
    changing.delete(path);
  }

  /** The body; undefined if it failed. @param {string} method @param {string} path @param {string} [body] @returns {Promise<string | undefined>} */
  function send(method, path, body) {
    const startMs = performance.now();
    const kind = method === 'GET' ? 'read' : 'change';
    inFlight++;
    load.sent++;
    return new Promise((resolve) => {
      let isDone = false;
      /** @param {string | undefined} text @param {string} [problem] */
      const done = (text, problem = '') => {
        if (isDone) return;
        isDone = true;
        inFlight--;
        for (const counts of watches) counts.requests++;
        if (load.isWarm) load.slowestMs[kind] = Math.max(load.slowestMs[kind], performance.now() - startMs);
        if (text === undefined && !isStopped) {
          count('failed');
          load.problem = `${method} ${path}: ${problem}`;
        }
        resolve(text);
      };
      const headers = body === undefined ? {} : { 'content-type': 'application/json' };
      const call = request(url + path, { agent, method, headers, timeout: TIMEOUT_MS }, (response) => {
        let text = '';
        response.setEncoding('utf8');
        response.on('data', (part) => {
          text += part;
        });
        response.once('end', () => done((response.statusCode ?? 0) < 300 ? text : undefined, text));
        response.once('error', (error) => done(undefined, error.message));
      });
      call.once('timeout', () => call.destroy(new Error(`no answer within ${TIMEOUT_MS} ms`)));
      call.once('error', (error) => done(undefined, error.message));
      call.end(body);
    });
  }
}

/**
 * Returns a path at each call.
 *
 * @param {readonly { name: string }[]} colors
 * @param {() => number} random
 */
export function customers(colors, random) {
  const rank = zipf(colors.length, random);
  const family = zipf(families.length, random);
  const page = zipf(PAGES_LOOKED_AT, random);
  const typed = zipf(Math.min(500, colors.length), random);
  /** Spreads the popular products over the names. @param {number} of */
  const product = (of) => (of * 2_654_435_761) % colors.length;
  return () => {
    const kind = random();
    if (kind < 0.65) return `/products/${product(rank()) + 1}`;
    if (kind < 0.88) return `/categories/${families[family()]?.slug}?page=${page() + 1}`;
    const name = colors[product(typed())]?.name ?? '';
    return `/search?q=${encodeURIComponent(name.slice(0, pick([2, 3, 4], random)).trim())}`;
  };
}
