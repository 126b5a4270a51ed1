/**
 * The dashboard's HTTP server. Every route but /healthz is subject to the checks of `Visitors`.
 *
 *   GET  /, /page.js, ...   the files of the page
 *   GET  /events            the feed, as server-sent events
 *   GET  /type              a sentence about the type of the key in KEY_HEADER
 *   POST /actions/NAME      runs an action, and replies when it has finished
 *   GET  /healthz           succeeds while the dashboard runs, whatever the state of the nodes
 *
 * A connection may have only one request in flight, as with all browsers. Node.js would queue the responses to
 * pipelined requests without a limit, and does not tell a queued response that its connection has closed.
 */
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { createServer, type IncomingMessage, type ServerResponse } from 'node:http';
import type { AddressInfo } from 'node:net';
import { gzipSync } from 'node:zlib';
import { type ActionName, KEY_HEADER, REFUSAL_HEADER, type Tone } from '../../dashboard/index.js';
import { type Feed, MAX_VIEWERS } from './feed.js';
import { isFromOwnPage, type Rejection, type Visitors } from './visitors.js';

const MAX_CONNECTIONS = 500;
/** A client has this long to send a request. */
const REQUEST_MS = 10_000;
/** A connection is closed after this time without traffic, for example if its client does not read a response. */
const IDLE_MS = 30_000;

const PAGE_DIRECTORY = new URL('../../dashboard-page/', import.meta.url);
const pageFiles = [
  ['/', 'page.html', 'text/html'],
  ['/page.js', 'page.js', 'text/javascript'],
  ['/page.css', 'page.css', 'text/css'],
  ['/icon.svg', 'icon.svg', 'image/svg+xml'],
  ['/licenses.txt', 'licenses.txt', 'text/plain'],
] as const;

const commonHeaders = {
  'content-security-policy':
    "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; " +
    "base-uri 'none'; form-action 'none'; frame-ancestors 'none'; require-trusted-types-for 'script'",
  'cross-origin-resource-policy': 'same-origin',
  'x-content-type-options': 'nosniff',
  'referrer-policy': 'same-origin',
  'cache-control': 'no-store',
};

export type Actions = { readonly [Name in ActionName]?: () => Promise<string> };

export interface WebOptions {
  readonly host: string;
  readonly port: number;
  readonly visitors: Visitors;
  readonly feed: Feed;
  readonly actions: Actions;
  readonly describeKey: (key: string) => Promise<string>;
  readonly notify: (text: string, tone: Tone) => void;
}

export interface WebServer {
  readonly port: number;
  close(): Promise<void>;
}

type Route = (request: IncomingMessage, response: ServerResponse) => void;

export async function serve({
  host,
  port,
  visitors,
  feed,
  actions,
  describeKey,
  notify,
}: WebOptions): Promise<WebServer> {
  const routes = new Map<string, Route>([['GET /events', feedRoute(feed)]]);
  routes.set('GET /type', typeRoute(describeKey));
  for (const [path, name, type] of pageFiles) routes.set(`GET ${path}`, fileRoute(name, type));
  for (const [name, action] of Object.entries(actions))
    routes.set(`POST /actions/${name}`, actionRoute(action, notify));

  const timeouts = { requestTimeout: REQUEST_MS, connectionsCheckingInterval: REQUEST_MS };
  const server = createServer(timeouts, (request, response) => {
    const { method, url = '', headers, socket } = request;
    // Only a queued response has no socket.
    if (response.socket === null) return void socket.destroy();
    const [path] = url.split('?');
    if (path === '/healthz') return reply(response, { status: 200, text: 'ok' });
    const rejection = visitors.check(headers, socket.remoteAddress ?? '', performance.now());
    // A login prompt would hold up the page's own request, and the page could not tell why it gets no reply.
    if (rejection?.status === 401 && path === '/events' && headers.authorization !== undefined)
      return reply(response, { status: 401, text: rejection.text });
    const route = routes.get(`${method === 'HEAD' && path !== '/events' ? 'GET' : method} ${path}`);
    if (rejection === undefined && route !== undefined) route(request, response);
    else reply(response, rejection ?? { status: 404, text: 'There is no such page. The dashboard is at /.' });
  });
  server.maxConnections = MAX_CONNECTIONS;
  server.timeout = IDLE_MS;
  await once(server.listen(port, host), 'listening');
  // From now on, an error means that one connection could not be accepted.
  server.on('error', () => {});
  return {
    port: (server.address() as AddressInfo).port,
    close: () =>
      new Promise((resolve) => {
        server.close(() => resolve());
        server.closeAllConnections();
      }),
  };
}

function fileRoute(name: string, type: string): Route {
  const plain = readFileSync(new URL(name, PAGE_DIRECTORY));
  const zipped = gzipSync(plain);
  return ({ headers }, response) => {
    const isZipped = /\bgzip\b/.test(String(headers['accept-encoding']));
    begin(response, 200, type, isZipped ? { 'content-encoding': 'gzip' } : {}).end(isZipped ? zipped : plain);
  };
}

function feedRoute(feed: Feed): Route {
  return (_, response) => {
    if (feed.isFull) {
      const text = `The dashboard already has ${MAX_VIEWERS} viewers, which is its limit. Close it somewhere else.`;
      return reply(response, { status: 503, text });
    }
    // The header keeps nginx from holding events back.
    feed.add(begin(response, 200, 'text/event-stream', { 'x-accel-buffering': 'no' }));
  };
}

function typeRoute(describeKey: (key: string) => Promise<string>): Route {
  return async (request, response) => {
    const key = keyIn(request);
    if (key === undefined)
      reply(response, { status: 400, text: `The header ${KEY_HEADER} must contain a percent-encoded key.` });
    else reply(response, { status: 200, text: await describeKey(key) });
  };
}

function keyIn({ headers }: IncomingMessage): string | undefined {
  const encoded = headers[KEY_HEADER];
  try {
    return typeof encoded === 'string' ? decodeURIComponent(encoded) : undefined;
  } catch {
    return undefined;
  }
}

function actionRoute(action: () => Promise<string>, notify: WebOptions['notify']): Route {
  let isRunning = false;
  return async ({ headers, socket }, response) => {
    if (!isFromOwnPage(headers))
      return reply(response, { status: 403, text: "Only the dashboard's own page can start an action." });
    if (isRunning) return reply(response, { status: 409, text: 'This action is already running.' });
    isRunning = true;
    socket.setTimeout(0);
    try {
      notify(await action(), 'neutral');
    } catch (error) {
      notify(error instanceof Error ? error.message : String(error), 'warning');
    }
    isRunning = false;
    reply(response, { status: 200, text: 'The result is in the timeline.' });
  };
}

/** Closes the connection too, so that a visitor without a login cannot keep it. */
function reply(response: ServerResponse, { status, text, headers }: Rejection): void {
  const own = { ...headers, connection: 'close', ...(status >= 400 && { [REFUSAL_HEADER]: '1' }) };
  begin(response, status, 'text/plain', own).end(`${text}\n`);
}

function begin(response: ServerResponse, status: number, type: string, headers = {}): ServerResponse {
  return response.writeHead(status, {
    ...commonHeaders,
    'content-type': `${type}; charset=utf-8`,
    ...headers,
  });
}
