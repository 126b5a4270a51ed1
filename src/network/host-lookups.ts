/**
 * Looks up host names so that slow DNS harms only the name that is slow.
 *
 * Node.js runs two calls of `dns.lookup` at a time, and cannot cancel them. Two attempts to connect to a name without an answer
 * would therefore block all other lookups of the process, including those of the application. These rules prevent that:
 *
 * - All callers of one name share one lookup, which goes on when they give up.
 * - One lookup runs at a time, which leaves the other place to the application.
 * - A caller that has waited for SLOW_MS gets the last answer for its name, if that is recent.
 * - If there is none, and another name is in the way, the first name server is asked directly, which needs no thread. If it
 *   replies, the lookup will be quick too, and may use the second place. The reply itself is not used, because it ignores the
 *   hosts file and the search domains.
 */
import dns, { type LookupAddress } from 'node:dns';
import type { LookupFunction } from 'node:net';

const SLOW_MS = 200;
const PROBE_MS = 1_000;
const REMEMBERED_MS = 300_000;
/** Beyond this number, the name that was first asked for is forgotten. The largest cluster has 1,000 nodes. */
const MAX_NAMES = 2_048;

export interface Resolvers {
  lookUp(host: string): Promise<LookupAddress[]>;
  /** Resolves to true if the first name server replies quickly, with whatever result. */
  isAnswered(host: string): Promise<boolean>;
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
  /** The lookup in progress. It never rejects. */
  running: Promise<void> | undefined;
  startedMs: number;
  wasSlow: boolean;
  known: { readonly addresses: LookupAddress[]; readonly untilMs: number } | undefined;
}

export class HostLookups {
  readonly #resolvers: Resolvers;
  readonly #names = new Map<string, Name>();
  #running = 0;

  constructor(resolvers: Resolvers) {
    this.#resolvers = resolvers;
  }

  lookUp(host: string, signal?: AbortSignal): Promise<LookupAddress[]> {
    const name = this.#nameOf(host);
    let end = (): void => {};
    return new Promise<LookupAddress[]>((resolve, reject) => {
      const waiter = { resolve, reject };
      const cancel = this.#resolvers.later(() => void this.#onSlow(name, waiter), SLOW_MS);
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

  /** Resolves when the lookup of this name that is in progress has ended. Until then, it keeps the process alive. */
  async settled(host: string): Promise<void> {
    await this.#names.get(host)?.running;
  }

  #nameOf(host: string): Name {
    const known = this.#names.get(host);
    if (known !== undefined) return known;
    for (const name of this.#names.values()) {
      if (this.#names.size < MAX_NAMES) break;
      if (name.waiters.size === 0) this.#names.delete(name.host);
    }
    const startedMs = Number.NEGATIVE_INFINITY;
    const name: Name = {
      host,
      waiters: new Set(),
      running: undefined,
      startedMs,
      wasSlow: false,
      known: undefined,
    };
    this.#names.set(host, name);
    return name;
  }

  /** The name whose last lookup is the oldest comes first, so that one without an answer cannot take every turn. */
  #startNext(): void {
    if (this.#running > 0) return;
    let next: Name | undefined;
    for (const name of this.#names.values())
      if (name.waiters.size > 0 && (next === undefined || name.startedMs < next.startedMs)) next = name;
    if (next !== undefined) next.running = this.#run(next);
  }

  async #onSlow(name: Name, waiter: Waiter): Promise<void> {
    const resolvers = this.#resolvers;
    const isBlocked = (): boolean =>
      name.running === undefined && name.waiters.has(waiter) && this.#running < 2;
    // The last answer may be out of date, so a name that only waits for its turn tries to get a new one first.
    if (isBlocked() && !name.wasSlow && (await resolvers.isAnswered(name.host)) && isBlocked())
      name.running = this.#run(name);
    else if (name.known !== undefined && resolvers.now() < name.known.untilMs)
      waiter.resolve(name.known.addresses);
  }

  async #run(name: Name): Promise<void> {
    const resolvers = this.#resolvers;
    this.#running++;
    name.startedMs = resolvers.now();
    try {
      const addresses = await resolvers.lookUp(name.host);
      name.known = { addresses, untilMs: resolvers.now() + REMEMBERED_MS };
      for (const waiter of name.waiters) waiter.resolve(addresses);
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code === 'ENOTFOUND') name.known = undefined;
      for (const waiter of name.waiters) waiter.reject(error);
    }
    name.waiters.clear();
    name.wasSlow = resolvers.now() - name.startedMs >= PROBE_MS;
    name.running = undefined;
    this.#running--;
    this.#startNext();
  }
}

/** The lookups of this thread. */
export const hostLookups = new HostLookups({
  lookUp: (host) =>
    new Promise((resolve, reject) => {
      // These are the hints of `net.connect`.
      const hints = process.platform === 'win32' ? 0 : dns.ADDRCONFIG;
      dns.lookup(host, { all: true, hints }, (error, all) => (error ? reject(error) : resolve(all)));
    }),
  async isAnswered(host) {
    if (host === 'localhost') return true;
    const resolver = new dns.promises.Resolver({ timeout: PROBE_MS, tries: 1 });
    resolver.setServers(resolver.getServers().slice(0, 1));
    return resolver.resolve4(host).then(
      () => true,
      ({ code }) => code !== dns.TIMEOUT,
    );
  },
  now: () => performance.now(),
  later(run, ms) {
    const timer = setTimeout(run, ms);
    return () => clearTimeout(timer);
  },
});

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
