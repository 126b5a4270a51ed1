/**
 * Looks up host names so that slow DNS harms only the name that is slow.
 *
 * Node.js runs two calls of `dns.lookup` at a time, and cannot cancel them. Two attempts to connect to a name without an answer
 * would therefore block all other lookups of the process, including those of the application. These rules prevent that:
 *
 * - All callers of one name share one lookup, which goes on when they give up.
 * - One lookup runs at a time, which leaves the other place to the application.
 * - A name that has waited for its turn for SLOW_MS is also looked up with `getent`, which uses the same resolver and hosts file,
 *   but no thread of this process. On a system without that program, it keeps waiting.
 * - A caller that has waited for SLOW_MS may get an earlier answer: see `lookUp`.
 */
import { execFile } from 'node:child_process';
import dns, { type LookupAddress } from 'node:dns';
import { isIP, type LookupFunction } from 'node:net';

const SLOW_MS = 200;
/** Callers may have given up on a lookup that takes this long. */
const LATE_MS = 1_000;
/** A late answer is valid for this time, which is longer than the pause between two attempts to connect. */
const LATE_ANSWER_MS = 5_000;
const MAX_OUTSIDE = 8;
/** A resolver tries its next name server after 5 s. */
const OUTSIDE_MS = 8_000;
/** Beyond this number, the name that was first asked for is forgotten. The largest cluster has 1,000 nodes. */
const MAX_NAMES = 2_048;

export interface Resolvers {
  lookUp(host: string): Promise<LookupAddress[]>;
  /** Needs no thread. Resolves with no address if it fails for any reason. */
  lookUpOutside(host: string): Promise<LookupAddress[]>;
  now(): number;
  /** Returns a function that cancels the timer. */
  later(run: () => void, ms: number): () => void;
}

interface Waiter {
  resolve(addresses: LookupAddress[]): void;
  reject(error: unknown): void;
}

interface Name {
  readonly host: string;
  readonly waiters: Set<Waiter>;
  /** The lookups in progress, inside and outside of this process. They never reject. */
  running?: Promise<void> | undefined;
  outside?: Promise<void> | undefined;
  startedMs: number;
  /** The last answer. It is late if it has taken LATE_MS. */
  known?:
    | { readonly addresses: LookupAddress[]; readonly atMs: number; readonly isLate: boolean }
    | undefined;
}

export class HostLookups {
  readonly #resolvers: Resolvers;
  readonly #names = new Map<string, Name>();
  #isRunning = false;
  #outside = 0;

  constructor(resolvers: Resolvers) {
    this.#resolvers = resolvers;
  }

  /**
   * @param signal Says that the caller has given up.
   * @param maxAgeMs How old an answer may be if the lookup is slow. Only a caller that verifies whom it has reached may raise
   *   this, because a cache at a former address has missed deletes. By default, only a late answer that has just arrived is used.
   */
  lookUp(host: string, signal?: AbortSignal, maxAgeMs = 0): Promise<LookupAddress[]> {
    const name = this.#nameOf(host);
    let end = (): void => {};
    return new Promise<LookupAddress[]>((resolve, reject) => {
      const waiter = { resolve, reject };
      const cancel = this.#resolvers.later(() => this.#onSlow(name, waiter, maxAgeMs), SLOW_MS);
      end = () => {
        cancel();
        name.waiters.delete(waiter);
      };
      name.waiters.add(waiter);
      signal?.addEventListener('abort', () => reject(signal.reason), { once: true });
      // Names that are asked for together must all be in the queue before one of them is chosen.
      void Promise.resolve().then(() => this.#startNext());
    }).finally(() => end());
  }

  /** Resolves when the lookups of this name that are in progress have ended. Until then, they keep the process alive. */
  async settled(host: string): Promise<void> {
    const name = this.#names.get(host);
    await Promise.all([name?.running, name?.outside]);
  }

  #nameOf(host: string): Name {
    const known = this.#names.get(host);
    if (known !== undefined) return known;
    for (const name of this.#names.values()) {
      if (this.#names.size < MAX_NAMES) break;
      if (name.waiters.size === 0) this.#names.delete(name.host);
    }
    const name: Name = { host, waiters: new Set(), startedMs: Number.NEGATIVE_INFINITY };
    this.#names.set(host, name);
    return name;
  }

  /** The name whose last lookup is the oldest comes first, so that one without an answer cannot take every turn. */
  #startNext(): void {
    if (this.#isRunning) return;
    let next: Name | undefined;
    for (const name of this.#names.values())
      if (name.waiters.size > 0 && (next === undefined || name.startedMs < next.startedMs)) next = name;
    if (next !== undefined) next.running = this.#run(next);
  }

  #onSlow(name: Name, waiter: Waiter, maxAgeMs: number): void {
    const { known } = name;
    if (name.running === undefined && this.#outside < MAX_OUTSIDE) name.outside ??= this.#runOutside(name);
    if (known === undefined) return;
    const ageMs = this.#resolvers.now() - known.atMs;
    if (ageMs < maxAgeMs || (known.isLate && ageMs < LATE_ANSWER_MS)) waiter.resolve(known.addresses);
  }

  async #run(name: Name): Promise<void> {
    const startedMs = this.#resolvers.now();
    this.#isRunning = true;
    name.startedMs = startedMs;
    try {
      this.#answer(name, await this.#resolvers.lookUp(name.host), startedMs);
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code === 'ENOTFOUND') name.known = undefined;
      for (const waiter of name.waiters) waiter.reject(error);
      name.waiters.clear();
    }
    name.running = undefined;
    this.#isRunning = false;
    this.#startNext();
  }

  async #runOutside(name: Name): Promise<void> {
    const startedMs = this.#resolvers.now();
    this.#outside++;
    const addresses = await this.#resolvers.lookUpOutside(name.host);
    this.#outside--;
    name.outside = undefined;
    if (addresses.length > 0) this.#answer(name, addresses, startedMs);
  }

  #answer(name: Name, addresses: LookupAddress[], startedMs: number): void {
    const atMs = this.#resolvers.now();
    name.known = { addresses, atMs, isLate: atMs - startedMs >= LATE_MS };
    for (const waiter of name.waiters) waiter.resolve(addresses);
    name.waiters.clear();
  }
}

/** The fake timers of an application's tests must not stop a lookup. */
const { setTimeout, clearTimeout, performance } = globalThis;

/** The lookups of this thread. */
export const hostLookups = new HostLookups({
  lookUp: (host) =>
    new Promise((resolve, reject) => {
      // These are the hints of `net.connect`.
      const hints = process.platform === 'win32' ? 0 : dns.ADDRCONFIG;
      dns.lookup(host, { all: true, hints }, (error, all) => (error ? reject(error) : resolve(all)));
    }),
  lookUpOutside: (host) =>
    new Promise<string>((resolve) => {
      if (host.startsWith('-')) resolve('');
      else execFile('getent', ['ahosts', host], { timeout: OUTSIDE_MS }, (_, output) => resolve(output));
    }).then(addressesIn, () => []),
  now: () => performance.now(),
  later(run, ms) {
    const timer = setTimeout(run, ms);
    return () => clearTimeout(timer);
  },
});

/** Each line of `getent ahosts` begins with an address. */
function addressesIn(output: string): LookupAddress[] {
  return [...new Set(output.match(/^\S+/gm))]
    .map((address) => ({ address, family: isIP(address) }))
    .filter(({ family }) => family !== 0);
}

/** Returns the option `lookup` for `net.connect`. */
export function lookupOption(addressesOf: (host: string) => Promise<LookupAddress[]>): LookupFunction {
  return (host, { all }, callback) => {
    addressesOf(host).then(
      (addresses) =>
        all ? callback(null, addresses) : callback(null, addresses[0].address, addresses[0].family),
      (error) => callback(error, ''),
    );
  };
}
