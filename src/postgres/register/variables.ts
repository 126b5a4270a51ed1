/** Reads the environment variables of `nuthatch/register`. */
import { checkOptions, type OptionRule } from '../../adapters/index.js';
import { type CacheOptions, ClientOptionsError } from '../../client/index.js';
import type { FollowOptions } from '../follow-postgres.js';
import { Declarations, type TrackOptions } from '../pools/track-options.js';

export type Variables = Readonly<Record<string, string | undefined>>;

export interface RegisterOptions {
  /** Without a prefix, the name of the database is used. */
  readonly cache: CacheOptions;
  /** Without a URL, the application's own login is used. */
  readonly follow: FollowOptions;
  readonly track: TrackOptions;
}

/** Each option is checked by the function that receives it. */
const anything: OptionRule = ['anything', () => true];
const NAMES = {
  cache: ['prefix', 'ttl', 'near'],
  follow: ['name', 'maxLag', 'replicas', 'verify', 'channel'],
  track: ['functions', 'functionsWithoutSettings'],
} as const;

/** @throws {ClientOptionsError} If a variable is missing or invalid. */
export function optionsIn(variables: Variables): RegisterOptions {
  const url = textOf(variables, 'NUTHATCH_URL');
  if (url === undefined)
    throw new ClientOptionsError([
      'NUTHATCH_URL is not set. Set it to the URL of the cache, such as redis://127.0.0.1:6379.',
    ]);
  const given = parseJson(textOf(variables, 'NUTHATCH_OPTIONS') ?? '{}');
  const names = Object.values(NAMES).flat();
  checkOptions('NUTHATCH_OPTIONS', given, Object.fromEntries(names.map((name) => [name, anything])));
  const pick = (chosen: readonly string[]): object =>
    Object.fromEntries(Object.entries(given as object).filter(([name]) => chosen.includes(name)));
  const track = { ...pick(NAMES.track), cache: true };
  Declarations.of(track);
  return {
    cache: { url, ttl: '1h', ...pick(NAMES.cache) },
    follow: { url: readerUrlIn(variables), ...pick(NAMES.follow) },
    track,
  };
}

export function readerUrlIn(variables: Variables): string | undefined {
  return textOf(variables, 'NUTHATCH_POSTGRES_URL');
}

/** `docker run --env-file` leaves the quotes around a value in place. */
function textOf(variables: Variables, name: string): string | undefined {
  return variables[name]?.trim().replace(/^(["'])(.*)\1$/s, '$2') || undefined;
}

/** The message of the parser is left out, because it may quote a password. */
function parseJson(text: string): unknown {
  try {
    return JSON.parse(text);
  } catch {
    throw new ClientOptionsError([
      `NUTHATCH_OPTIONS must be JSON, such as {"prefix":"shop:"}. In a shell, put it in single quotes.`,
    ]);
  }
}
