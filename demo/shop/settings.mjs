/** Reads the settings of the shop from its environment, and reports all problems together. */

export const variables = Object.freeze({
  CACHE_URL:
    'the cache, a server or a cluster of Nuthatch, Redis or Valkey, several URLs separated by commas: redis://127.0.0.1:6379 unless said otherwise',
  DATABASE_URL:
    'a PostgreSQL database, postgres://user:password@host:5432/name; without it PGlite is started',
  PORT: 'where the shop listens on 127.0.0.1; 8080 unless said otherwise, or a free port if that is taken',
  LOAD: 'requests a second that it sends to itself; 100 unless said otherwise, 0 for none',
});

/** This is no benchmark: the shop, its load and its database share the machine. */
const MAX_LOAD = 5_000;
const DEFAULT_LOAD = 100;
const DEFAULT_CACHE = 'redis://127.0.0.1:6379';
/** TLS, Sentinels and Unix sockets are parts of these schemes. The library checks the rest of the URL. */
const CACHE_SCHEME = /^(redis|valkey)s?(\+(sentinel|unix))?:\/\//;

/** @typedef {{ cacheUrls: string[], databaseUrl: string | undefined, port: number | undefined, load: number }} Settings */

/** The message has a line with a remedy for each problem. */
export class SettingsError extends Error {}

/** @param {Readonly<Record<string, string | undefined>>} environment @returns {Settings} */
export function readSettings(environment) {
  /** @type {string[]} */
  const problems = [];
  /** Ignores empty variables. @param {keyof typeof variables} name */
  const given = (name) => environment[name]?.trim() || undefined;
  /** @param {keyof typeof variables} name @param {string} schemes */
  const noUrl = (name, schemes) =>
    problems.push(`${name} is not a URL that begins with ${schemes}: give ${variables[name]}.`);
  /** @param {keyof typeof variables} name @param {number} fallback @param {number} max */
  const count = (name, fallback, max) => {
    const text = given(name);
    if (text === undefined) return fallback;
    if (/^\d{1,9}$/.test(text) && Number(text) <= max) return Number(text);
    problems.push(`${name} is "${text}": give a whole number from 0 to ${max}, ${variables[name]}.`);
    return fallback;
  };
  // The hosts of Sentinels are separated by commas too, but only URLs have a scheme.
  const cacheUrls = (given('CACHE_URL') ?? DEFAULT_CACHE).split(/\s*,\s*(?=[^,]*:\/\/)/);
  if (!cacheUrls.every((url) => CACHE_SCHEME.test(url)))
    noUrl('CACHE_URL', 'redis://, rediss:// or redis+sentinel://');
  const databaseUrl = given('DATABASE_URL');
  if (databaseUrl !== undefined && !(/^postgres(ql)?:/.test(databaseUrl) && URL.canParse(databaseUrl)))
    noUrl('DATABASE_URL', 'postgres:// or postgresql://');
  const settings = {
    cacheUrls,
    databaseUrl,
    port: given('PORT') === undefined ? undefined : count('PORT', 0, 65_535),
    load: count('LOAD', DEFAULT_LOAD, MAX_LOAD),
  };
  if (problems.length > 0) throw new SettingsError(problems.join('\n'));
  return settings;
}

/** Also without parameters, which may have a password too. @param {string} url */
export function withoutPassword(url) {
  return url.replace(/\?.*/s, '').replace(/:[^/]*@/, ':***@');
}
