/**
 * Runs `nuthatch invalidate`. It uses only the public methods of a cache, so it works on every kind of server, and gives the
 * same guarantees as a call in the application.
 */
import { escaped } from '../../admin/text/safe-text.js';
import { counted } from '../../admin/text/wording.js';
import {
  type Cache,
  ClientError,
  type ClientErrorCode,
  ClientOptionsError,
  createCache,
  InvalidationPending,
  KeysFailed,
} from '../../client/index.js';
import { ExitCode } from '../exit-codes.js';
import type { InvalidateOptions } from './invalidate-options.js';

/** The number of calls that are in flight together. It is well below the limit of a connection. */
const CALLS_AT_ONCE = 1_000;

/** The remedies for a failure to connect. The library's messages name its options, so these sentences add the flags. */
const adviceByCode: Partial<Record<ClientErrorCode, string>> = {
  AUTHENTICATION: 'Pass the user and the password with --user and --password-file, or in the URL.',
  TLS_REFUSED: 'Check --tls-ca, --tls-cert and --tls-key.',
  CONNECT_FAILED: 'Check --url, or --host and --port. If the server uses TLS, add --tls or --tls-ca.',
};

export async function invalidate(options: InvalidateOptions): Promise<ExitCode> {
  const { keys, tags, starts, kind } = options;
  const caches = new Caches(options);
  const done = kind === 'delete' ? 'Deleted' : 'Expired';
  const print = (line: string): void => void process.stdout.write(`${escaped(line)}\n`);
  try {
    const cache = caches.open(options.urls);
    await cache.ready();
    if (keys.length > 0) {
      const found = await invalidateKeys(cache, caches, options);
      print(`${done} ${counted(keys.length, 'key')} (${found} found in the cache).`);
      if (found === 0) noteRepeatedPrefix(keys, cache.prefix);
    }
    if (tags.length > 0) {
      await callEach(tags, (tag) => (kind === 'delete' ? cache.deleteByTag(tag) : cache.expireByTag(tag)));
      print(`${done} the values of ${counted(tags.length, 'tag')}.`);
    }
    for (const start of starts) {
      const count = await (start === '' ? cache.clear() : cache.deleteByPrefix(start));
      const name = cache.prefix + start;
      print(`Deleted ${counted(count, 'key')}${name === '' ? '' : ` with the prefix '${name}'`}.`);
      if (count === 0) noteRepeatedPrefix([start], cache.prefix);
    }
    return ExitCode.OK;
  } catch (error) {
    if (!(error instanceof ClientError)) throw error;
    return reportFailure(error);
  } finally {
    await caches.close();
  }
}

/**
 * Resolves to the number of keys that had an entry.
 *
 * Among independent servers, the owner of a key depends on the ids and weights that the application uses, and on how it
 * spells the addresses. The command knows none of that, so it also sends the keys to each server.
 */
async function invalidateKeys(
  cache: Cache,
  caches: Caches,
  { urls, keys, kind }: InvalidateOptions,
): Promise<number> {
  const areIndependent = urls.length > 1 && cache.stats().cluster === undefined;
  const servers = areIndependent ? urls.map((url) => caches.open([url])) : [];
  const invalidateIn = async (target: Cache): Promise<number> => {
    await target.ready();
    if (kind === 'delete') return target.deleteMany(keys);
    return (await callEach(keys, (key) => target.expire(key))).filter(Boolean).length;
  };
  const counts = await Promise.all(servers.map(invalidateIn));
  // This call comes last, because only one call for all servers protects the values that are built from each other.
  const count = await invalidateIn(cache);
  return areIndependent ? counts.reduce((sum, each) => sum + each) : count;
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

function reportFailure(error: ClientError): ExitCode {
  if (error instanceof ClientOptionsError) {
    process.stderr.write(`${error.problems.map(escaped).join('\n')}\n`);
    return ExitCode.USAGE;
  }
  const reason = reasonOf(error);
  const lines = [
    'The invalidation was not acknowledged, so the cache may still have stale values.',
    escaped(reason.message),
    adviceByCode[error.code] ?? (reason.retryable ? 'Run the command again.' : []),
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

/** The caches that the command has opened. */
class Caches {
  readonly #options: InvalidateOptions;
  readonly #open: Cache[] = [];

  constructor(options: InvalidateOptions) {
    this.#options = options;
  }

  open(urls: readonly string[]): Cache {
    const { connection, prefix, timeoutMs } = this.#options;
    const cache = createCache({
      ...(urls.length === 1 ? { url: urls[0] } : { nodes: urls }),
      connection: { ...connection, connectDeadlineMs: timeoutMs },
      prefix,
      near: false,
      deadline: timeoutMs,
      invalidationDeadline: timeoutMs,
    });
    // Without a listener, the library would repeat each failure as a process warning.
    cache.on('cacheError', () => {});
    this.#open.push(cache);
    return cache;
  }

  async close(): Promise<void> {
    await Promise.all(this.#open.map((cache) => cache.close()));
  }
}
