/** Turns the flags of cache-flags.ts into the options of a cache. */
import { shownValue } from '../../admin/text/safe-text.js';
import { addressText, splitAddress } from '../../base/index.js';
import type { CacheConnection } from '../../client/index.js';
import { splitUrls } from '../../engines/index.js';
import { FlagReader } from '../settings/flag-reader.js';
import { duration, integer } from '../settings/option-kinds.js';
import { type Variables, variableText, withoutQuotes } from '../settings/variables.js';

const DEFAULT_TIMEOUT_MS = 10_000;
const TIMEOUTS_MS = { min: 1, max: 3_600_000 };
/** Redis can be configured with any number of databases. */
const DATABASES = { min: 0, max: 999_999_999 };

/** The flags as Commander returns them. Those that `FlagReader` reads are not listed. */
export interface CacheFlags {
  /** False stands for `--no-prefix`. */
  readonly prefix?: string | boolean;
  /** False stands for `--no-followed`. */
  readonly followed?: boolean;
  readonly url?: readonly string[];
  readonly natMap?: readonly string[];
  readonly host?: string;
  readonly port?: string;
  readonly db?: string;
}

export interface CacheTarget {
  readonly urls: readonly string[];
  readonly connection: CacheConnection;
  readonly timeoutMs: number;
  readonly prefix: string;
}

/** Adds what is wrong with the flags to `problems`. The prefix has no default, because a wrong one would go unnoticed. */
export function cacheTarget(flags: CacheFlags, variables: Variables, problems: string[]): CacheTarget {
  const { url, natMap = [], ...textFlags } = flags;
  const { prefix } = flags;
  if (typeof prefix !== 'string' && prefix !== false)
    problems.push(
      'Pass the prefix option of your cache, as in --prefix shop:, or pass --no-prefix if it has none.',
    );
  else if (prefix === '') problems.push('--prefix is empty. If the cache has no prefix, pass --no-prefix.');
  else if (prefix !== false) problems.push(...listProblems('prefix', [prefix]));
  const reader = new FlagReader(textFlags, variables);
  const target = {
    urls: urlsOf(flags, variables, reader),
    connection: connectionOf(natMap, reader),
    timeoutMs: reader.read(duration('ms', TIMEOUTS_MS), 'timeout', DEFAULT_TIMEOUT_MS),
    prefix: typeof prefix === 'string' ? prefix : '',
  };
  problems.push(...reader.problems);
  return target;
}

/**
 * Refuses an empty string, which usually comes from an unset shell variable, a line break, which comes from a list that was not
 * split properly, and a pattern such as `user:*`.
 */
export function* listProblems(flag: string, names: readonly string[]): Generator<string> {
  if (names.includes('')) yield `--${flag} has an empty value. Check the variable that it comes from.`;
  if (names.some((name) => /[\r\n]/.test(name)))
    yield `A value of --${flag} contains a line break. Pass each name as a separate argument, and remove the carriage returns from a file with Windows line endings.`;
  const pattern = flag === 'tag' ? undefined : names.find((name) => name.endsWith('*'));
  if (pattern !== undefined)
    yield `--${flag} ${shownValue(pattern)} ends with *, but patterns are not supported. Remove the *${flag === 'key' ? ', and use --starting-with' : ''}.`;
}

/** NUTHATCH_URL comes before NUTHATCH_HOST and NUTHATCH_PORT, which may only say where a node listens. */
function urlsOf(
  { url, host, port, db }: CacheFlags,
  variables: Variables,
  reader: FlagReader,
): readonly string[] {
  const ofApplication = withoutQuotes(variableText(variables, 'url') ?? '', false);
  if ((url ?? host ?? port) === undefined && ofApplication !== '') {
    if (db !== undefined)
      reader.problems.push('--db cannot be combined with NUTHATCH_URL. Put the number in the URL.');
    return splitUrls(ofApplication);
  }
  if (url === undefined) {
    const address = reader.address();
    return [`redis://${addressText(address.host, address.port)}/${reader.read(integer(DATABASES), 'db', 0)}`];
  }
  if ((host ?? port ?? db) !== undefined)
    reader.problems.push('--url cannot be combined with --host, --port or --db. Put them in the URL.');
  return [...new Set(url)];
}

function connectionOf(natPairs: readonly string[], reader: FlagReader): CacheConnection {
  const { username, password, tls } = reader.access();
  const natMap = new Map<string, string>();
  for (const pair of natPairs) {
    const addresses = pair.split('=');
    if (addresses.length === 2 && addresses.every((address) => splitAddress(address) !== undefined))
      natMap.set(addresses[0], addresses[1]);
    else
      reader.problems.push(
        `--nat-map ${shownValue(pair)} is not a pair of addresses. Write it as in 10.0.0.1:6379=localhost:7001.`,
      );
  }
  return {
    ...(username !== undefined && { username }),
    ...(password !== '' && { password }),
    ...(tls !== undefined && { tls: { ca: tls.ca, cert: tls.cert, key: tls.key } }),
    ...(natMap.size > 0 && { natMap }),
  };
}
