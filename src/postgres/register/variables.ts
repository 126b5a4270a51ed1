/** Reads the environment variables of `nuthatch/register`. */
import { readFileSync } from 'node:fs';
import { checkOptions, type OptionRule } from '../../adapters/index.js';
import { type CacheOptions, ClientOptionsError } from '../../client/index.js';
import { splitUrls } from '../../engines/index.js';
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
  cache: ['prefix', 'ttl', 'near', 'connection'],
  follow: ['name', 'maxLag', 'replicas', 'verify', 'channel'],
  track: ['functions', 'functionsWithoutSettings', 'settingsInKeys'],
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
  const nodes = splitUrls(url);
  const servers = nodes.length > 1 ? { nodes } : { url };
  return {
    cache: withTlsFiles({ ...servers, ttl: '1h', ...pick(NAMES.cache) }, variables),
    follow: { url: readerUrlIn(variables), ...pick(NAMES.follow) },
    track,
  };
}

export function readerUrlIn(variables: Variables): string | undefined {
  return textOf(variables, 'NUTHATCH_POSTGRES_URL');
}

/** Replaces the names of options in a message of the cache with the variables that set them. */
export function withVariableNames(message: string): string {
  return message.replace(/\btls\.(ca|cert|key)\b/g, (_, name: string) => tlsVariable(name));
}

/** The commands of `nuthatch` read the same variables. */
function tlsVariable(option: string): string {
  return `NUTHATCH_TLS_${option.toUpperCase()}`;
}

function withTlsFiles(options: CacheOptions, variables: Variables): CacheOptions {
  const files = ['ca', 'cert', 'key'].flatMap((option) => {
    const name = tlsVariable(option);
    const path = textOf(variables, name);
    return path === undefined ? [] : [[option, fileText(name, path)]];
  });
  if (files.length === 0) return options;
  const tls = { ...Object(options.connection?.tls), ...Object.fromEntries(files) };
  return { ...options, connection: { ...options.connection, tls } };
}

/** The path is left out of the message, because it may be the private key itself. */
function fileText(name: string, path: string): string {
  try {
    return readFileSync(path, 'utf8');
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException;
    throw new ClientOptionsError([`${name} cannot be read (${code}). Set it to the path of a PEM file.`]);
  }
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
