/** Puts a proxy between each cache of the model test and each server, so that a call reaches the servers at different times. */
import type { Socket } from 'node:net';
import { setTimeout as sleep } from 'node:timers/promises';
import type { CacheOptions } from '#layers/client';
import { TcpProxy } from '../harness/tcp-proxy.js';
import { type ModelEngine, urlOf } from './engines.js';
import { CACHES } from './options.js';

const SLOWEST_MS = 15;

export class SlowLinks {
  /** The links take their delays from this list, in turn. */
  delaysMs: readonly number[] = [0];
  /** A link that is much slower than all others, given as the number of its cache and of its server. */
  slowest: readonly [cache: number, server: number] | undefined;
  readonly #engine: ModelEngine;
  /** The proxies of each cache, in the order of the engine's ports. */
  #proxies: TcpProxy[][] = [];

  private constructor(engine: ModelEngine) {
    this.#engine = engine;
  }

  static async start(engine: ModelEngine): Promise<SlowLinks> {
    const links = new SlowLinks(engine);
    let count = 0;
    const startProxy = (port: number): Promise<TcpProxy> => {
      const link = count++;
      return TcpProxy.start(port, {
        relay: (_client, server) => ({ onClientData: links.#sender(link, server) }),
      });
    };
    links.#proxies = await Promise.all(CACHES.map(() => Promise.all(engine.ports.map(startProxy))));
    return links;
  }

  optionsFor(cache: number, hasKeyPrefix: boolean): CacheOptions {
    const { ports } = this.#engine;
    // The second cache of an engine may use all commands.
    if (ports.length === 0)
      return this.#engine.storage(this.#engine.usesExistingClient ? cache : 1, hasKeyPrefix).options;
    const proxies = this.#proxies[cache];
    const natMap = Object.fromEntries(
      ports.map((port, at) => [`127.0.0.1:${port}`, `127.0.0.1:${proxies[at].port}`]),
    );
    return {
      nodes: proxies.map(({ port }, at) => ({ url: urlOf(port), id: `server-${at}` })),
      connection: { natMap },
    };
  }

  async stop(): Promise<void> {
    await Promise.all(this.#proxies.flat().map((proxy) => proxy.stop()));
  }

  #sender(link: number, server: Socket): (chunk: Buffer) => void {
    let sent: Promise<unknown> = Promise.resolve();
    return (chunk) => {
      const servers = this.#engine.ports.length;
      const isSlowest =
        this.slowest !== undefined && link === this.slowest[0] * servers + (this.slowest[1] % servers);
      const delayMs = isSlowest ? SLOWEST_MS : this.delaysMs[link % this.delaysMs.length];
      sent = Promise.all([sent, delayMs > 0 && sleep(delayMs)]).then(() => server.write(chunk));
    };
  }
}
