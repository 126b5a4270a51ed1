/** Reads the settings of the shop from its environment, and reports all problems together. */

export const variables = Object.freeze({
  CACHE_URL:
    'It names a Nuthatch, Redis or Valkey server, or several separated by commas. The default is redis://127.0.0.1:6379.',
  DATABASE_URL: 'It has the form postgres://user:password@host:5432/name. Unset it to use PGlite.',
  DASHBOARD_URL: 'It is the address that `nuthatch dashboard` prints. The pages of the shop link to it.',
  PORT: 'It is the port of the shop. The default is 8080, or a free port if that is in use.',
  LOAD: 'It is the number of requests per second that the shop sends to itself. The default is 100.',
});

/** This is no benchmark: the shop, its load and its database share the machine. */
const MAX_LOAD = 5_000;
const DEFAULT_LOAD = 100;
const DEFAULT_CACHE = 'redis://127.0.0.1:6379';
/** TLS, Sentinels and Unix sockets are parts of these schemes. The library checks the rest of the URL. */
const CACHE_SCHEME = /^(redis|valkey)s?(\+(sentinel|unix))?:\/\//;

/** @typedef {{ cacheUrls: string[], databaseUrl: string | undefined, dashboardUrl: string | undefined, port: number | undefined, load: number }} Settings */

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
    problems.push(`${name} must be a URL that starts with ${schemes}. ${variables[name]}`);
  /** @param {keyof typeof variables} name @param {number} fallback @param {number} max */
  const count = (name, fallback, max) => {
    const text = given(name);
    if (text === undefined) return fallback;
    if (/^\d{1,9}$/.test(text) && Number(text) <= max) return Number(text);
    problems.push(`${name} must be an integer from 0 to ${max}, but is "${text}". ${variables[name]}`);
    return fallback;
  };
  // The hosts of Sentinels are separated by commas too, but only URLs have a scheme.
  const cacheUrls = (given('CACHE_URL') ?? DEFAULT_CACHE).split(/\s*,\s*(?=[^,]*:\/\/)/);
  if (!cacheUrls.every((url) => CACHE_SCHEME.test(url)))
    noUrl('CACHE_URL', 'redis://, rediss:// or redis+sentinel://');
  const databaseUrl = given('DATABASE_URL');
  if (databaseUrl !== undefined && !(/^postgres(ql)?:/.test(databaseUrl) && URL.canParse(databaseUrl)))
    noUrl('DATABASE_URL', 'postgres:// or postgresql://');
  const dashboardUrl = given('DASHBOARD_URL');
  if (dashboardUrl !== undefined && !(/^https?:\/\//.test(dashboardUrl) && URL.canParse(dashboardUrl)))
    noUrl('DASHBOARD_URL', 'http:// or https://');
  const settings = {
    cacheUrls,
    databaseUrl,
    dashboardUrl,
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
