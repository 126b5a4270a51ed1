/**
 * Runs `nuthatch invalidate`. It calls the methods of a cache, so it works on every kind of server, and gives the same
 * guarantees as one call in the application.
 */
import { DEFAULT_PORT } from '../../admin/connection/node-address.js';
import { escaped } from '../../admin/text/safe-text.js';
import { counted } from '../../admin/text/wording.js';
import { addressText } from '../../base/index.js';
import { behindBarriers } from '../../client/behind-barriers.js';
import {
  type Cache,
  ClientError,
  type ClientErrorCode,
  ClientOptionsError,
  createCache,
  InvalidationPending,
  KeysFailed,
  parseRedisUrl,
} from '../../client/index.js';
import { ExitCode } from '../exit-codes.js';
import type { InvalidateOptions } from './invalidate-options.js';

/** The number of calls that are in flight together. It is well below the limit of a connection. */
const CALLS_AT_ONCE = 1_000;

/** The remedies for a failure to connect. The library's messages name its options, so these sentences add the flags. */
const adviceByCode: Partial<Record<ClientErrorCode, string>> = {
  AUTHENTICATION: 'Pass the user and the password with --user and --password-file, or in the URL.',
  TLS_REFUSED: 'Check --tls-ca, --tls-cert and --tls-key.',
  CONNECT_FAILED:
    'Check --url, or --host and --port. If the server uses TLS, add --tls or --tls-ca. If it requires a client certificate, check --tls-cert.',
};

export async function invalidate(options: InvalidateOptions): Promise<ExitCode> {
  const { keys, tags, starts } = options;
  const caches = new Caches(options);
  try {
    const targets = await caches.connect();
    let rounds = 0;
    const round = (): Promise<void> => invalidateIn(targets, options, rounds++ === 0);
    const isOneCall = targets.length === 1 && keys.length + tags.length + starts.length === 1;
    await (isOneCall ? round() : behindBarriers(targets, round));
    return ExitCode.OK;
  } catch (error) {
    if (!(error instanceof ClientError)) throw error;
    return reportFailure(error, options);
  } finally {
    await caches.close();
  }
}

async function invalidateIn(
  targets: readonly Cache[],
  { prefix, keys, tags, starts, kind }: InvalidateOptions,
  isReported: boolean,
): Promise<void> {
  const done = kind === 'delete' ? 'Deleted' : 'Expired';
  const report = (line: string, unmatchedNames: readonly string[] = []): void => {
    if (!isReported) return;
    process.stdout.write(`${escaped(line)}\n`);
    if (unmatchedNames.length > 0) noteRepeatedPrefix(unmatchedNames, prefix);
  };
  const sum = async (count: (cache: Cache) => Promise<number>): Promise<number> =>
    (await Promise.all(targets.map(count))).reduce((total, each) => total + each);
  if (keys.length > 0) {
    const found = await sum(async (cache) =>
      kind === 'delete'
        ? cache.deleteMany(keys)
        : (await callEach(keys, (key) => cache.expire(key))).filter(Boolean).length,
    );
    report(`${done} ${counted(keys.length, 'key')} (${found} found in the cache).`, found === 0 ? keys : []);
  }
  if (tags.length > 0) {
    const method = kind === 'delete' ? 'deleteByTag' : 'expireByTag';
    await Promise.all(targets.map((cache) => callEach(tags, (tag) => cache[method](tag))));
    report(`${done} the values of ${counted(tags.length, 'tag')}.`);
  }
  for (const start of starts) {
    const count = await sum((cache) => (start === '' ? cache.clear() : cache.deleteByPrefix(start)));
    const name = prefix + start;
    const line = `Deleted ${counted(count, 'key')}${name === '' ? '' : ` with the prefix '${name}'`}.`;
    report(line, count === 0 ? [start] : []);
  }
}

/** A name that was copied from the server already has the prefix. It is not refused, because a key may really start with it. */
function noteRepeatedPrefix(names: readonly string[], prefix: string): void {
  if (prefix === '' || !names.every((name) => name.startsWith(prefix))) return;
  const note = `The prefix was added to '${names[0]}', which already starts with it. If you meant '${names[0].slice(prefix.length)}', run the command again with that name.`;
  process.stderr.write(`${escaped(note)}\n`);
}

async function callEach<T>(names: readonly string[], call: (name: string) => Promise<T>): Promise<T[]> {
  const results: T[] = [];
  for (let at = 0; at < names.length; at += CALLS_AT_ONCE)
    results.push(...(await Promise.all(names.slice(at, at + CALLS_AT_ONCE).map(call))));
  return results;
}

function reportFailure(error: ClientError, { urls }: InvalidateOptions): ExitCode {
  if (error instanceof ClientOptionsError) {
    process.stderr.write(`${error.problems.map(escaped).join('\n')}\n`);
    return ExitCode.USAGE;
  }
  const reason = reasonOf(error);
  const lines = [
    'The invalidation was not acknowledged, so the cache may still have stale values.',
    escaped(reason.message),
    adviceByCode[error.code] ?? (reason.retryable ? 'Run the command again.' : []),
    urls.length > 1 && error.code === 'CONNECT_FAILED'
      ? 'If that server is a node of a cluster, leave it out. One URL is enough for a cluster.'
      : [],
  ];
  process.stderr.write(`${lines.flat().join('\n')}\n`);
  return reason.retryable || reason.code === 'TLS_REFUSED' ? ExitCode.UNAVAILABLE : ExitCode.ERROR_REPLY;
}

/** Unwraps the errors that only summarize another one. Their messages promise retries, which end with this process. */
function reasonOf(error: ClientError): ClientError {
  const isSummary =
    error instanceof KeysFailed || error instanceof InvalidationPending || error.code === 'NOT_CONNECTED';
  return isSummary && error.cause instanceof ClientError ? reasonOf(error.cause) : error;
}

/** Identifies the cluster of a cache, if it has one. Clusters of Redis and Valkey have no id. */
function clusterOf(cache: Cache): string | undefined {
  const { cluster } = cache.stats();
  return cluster && (cluster.clusterId || cluster.nodes.toSorted().join());
}

/** Resolves to the cache if its cluster has a node at this URL, and rejects otherwise. */
async function ifItHasNode(connecting: Promise<Cache>, url: string): Promise<Cache> {
  const cache = await connecting;
  const { host = '', port = DEFAULT_PORT } = parseRedisUrl(url);
  return cache.stats().cluster?.nodes.includes(addressText(host, port)) ? cache : Promise.reject();
}

/** The caches that the command has opened. */
class Caches {
  readonly #options: InvalidateOptions;
  readonly #open: Cache[] = [];

  constructor(options: InvalidateOptions) {
    this.#options = options;
  }

  /**
   * Returns the caches that have to get every invalidation. Among independent servers, the owner of a key depends on the ids
   * and weights that the application uses, and on how it spells the addresses. The command knows none of that, so it opens
   * a cache for each URL, and uses one for each server or cluster.
   */
  async connect(): Promise<readonly Cache[]> {
    const { urls } = this.#options;
    const attempts = urls.map((url) => this.#connectTo(url));
    // A node need not answer if another URL leads to its cluster.
    const reach = (url: string, at: number): Promise<Cache> =>
      Promise.any([attempts[at], ...attempts.map((other) => ifItHasNode(other, url))]).catch(
        () => attempts[at],
      );
    const reached = await Promise.all(urls.map(reach));
    return [...new Map(reached.map((cache) => [clusterOf(cache) ?? cache, cache])).values()];
  }

  async #connectTo(url: string): Promise<Cache> {
    const { connection, prefix, timeoutMs } = this.#options;
    const cache = createCache({
      url,
      connection: { ...connection, connectDeadlineMs: timeoutMs },
      prefix,
      near: false,
      deadline: timeoutMs,
      invalidationDeadline: timeoutMs,
    });
    // Without a listener, the library would repeat each failure as a process warning.
    cache.on('cacheError', () => {});
    this.#open.push(cache);
    await cache.ready();
    return cache;
  }

  async close(): Promise<void> {
    await Promise.all(this.#open.map((cache) => cache.close()));
  }
}
