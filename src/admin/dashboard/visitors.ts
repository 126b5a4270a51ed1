/**
 * Decides who may use the dashboard.
 *
 * The Host header is checked against DNS rebinding, in which another site points its own name at this address and then
 * reads the page as its own. An IP address or `localhost` cannot be such a name. The port is not checked, so that
 * tunnels and published ports work.
 *
 * The login is HTTP Basic authentication with any user name.
 */
import { createHash, timingSafeEqual } from 'node:crypto';
import type { IncomingHttpHeaders } from 'node:http';
import { isIP } from 'node:net';
import { ACTION_HEADER } from '../../dashboard/index.js';

/** An address may send this many wrong passwords in each window. */
export const MAX_FAILURES = 10;
const WINDOW_MS = 60_000;
/** When this many addresses have failed in one window, all further addresses share one allowance. */
const MAX_ADDRESSES = 1000;

export interface VisitorRules {
  readonly host: string;
  readonly names: readonly string[];
  readonly password: (() => string) | undefined;
  readonly unknownHostAdvice?: string | undefined;
}

export interface Rejection {
  readonly status: number;
  readonly text: string;
  readonly headers?: Readonly<Record<string, string>>;
}

/** Returns true if the dashboard could be reached from other machines, directly or through a proxy. */
export function needsLogin({ host, names }: Pick<VisitorRules, 'host' | 'names'>): boolean {
  return names.length > 0 || !/^(localhost|127(\.\d+){3}|::1)$/i.test(host);
}

export class Visitors {
  readonly #names: ReadonlySet<string>;
  readonly #password: (() => string) | undefined;
  readonly #unknownHostAdvice: string;
  readonly #failures = new Map<string, number>();
  #windowEndMs = 0;

  constructor(rules: VisitorRules) {
    if (rules.password === undefined && needsLogin(rules))
      throw new Error('A dashboard that other machines can reach needs a password.');
    this.#names = new Set(['localhost', rules.host, ...rules.names].map((name) => name.toLowerCase()));
    this.#password = rules.password;
    this.#unknownHostAdvice = rules.unknownHostAdvice ?? 'Open it by its IP address.';
  }

  /** Returns undefined if the request may proceed. `nowMs` is the time by a monotonic clock. */
  check(headers: IncomingHttpHeaders, address: string, nowMs: number): Rejection | undefined {
    const [, bracketed, name] = /^(?:\[(.+)\]|([^:]+?)\.?)(?::\d+)?$/.exec(headers.host ?? '') ?? [];
    const host = (bracketed ?? name ?? '').toLowerCase();
    if (isIP(host) === 0 && !this.#names.has(host))
      return {
        status: 403,
        text: `The dashboard does not answer to the host name "${host}". ${this.#unknownHostAdvice}`,
      };
    return this.#password && this.#checkLogin(headers.authorization, this.#password(), address, nowMs);
  }

  #checkLogin(
    authorization: string | undefined,
    password: string,
    address: string,
    nowMs: number,
  ): Rejection | undefined {
    if (authorization === undefined) return LOGIN;
    if (nowMs >= this.#windowEndMs) {
      this.#failures.clear();
      this.#windowEndMs = nowMs + WINDOW_MS;
    }
    const who = this.#failures.has(address) || this.#failures.size < MAX_ADDRESSES ? address : 'others';
    const failures = this.#failures.get(who) ?? 0;
    // The right password is refused too, because the limit would otherwise not slow down guessing.
    if (failures >= MAX_FAILURES) {
      const seconds = String(Math.ceil((this.#windowEndMs - nowMs) / 1000));
      const text = `There were too many wrong passwords. Try again in ${seconds} s.`;
      return { status: 429, text, headers: { 'retry-after': seconds } };
    }
    const login = Buffer.from(authorization.replace(/^Basic +/i, ''), 'base64').toString();
    if (timingSafeEqual(digestOf(login.slice(login.indexOf(':') + 1)), digestOf(password))) return undefined;
    this.#failures.set(who, failures + 1);
    return LOGIN;
  }
}

/**
 * Returns true if a request comes from the dashboard's own page. To set the header, another site would need permission
 * through CORS, which the dashboard never grants. The origin is checked as a second line of defense.
 */
export function isFromOwnPage(headers: IncomingHttpHeaders): boolean {
  const { origin, host } = headers;
  return headers[ACTION_HEADER] !== undefined && (origin === undefined || origin === `http://${host}`);
}

const LOGIN: Rejection = {
  status: 401,
  text: 'Log in with the password of the dashboard. You can enter any user name.',
  headers: { 'www-authenticate': 'Basic realm="Nuthatch dashboard", charset="UTF-8"' },
};

/** Digests have one length, so comparing them does not reveal the length of the password. */
function digestOf(text: string): Buffer {
  return createHash('sha256').update(text).digest();
}
