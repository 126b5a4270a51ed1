/**
 * Informs all caches over one client of its connection. There is one listener per event, since emitters warn of more
 * than ten.
 */

type Listener = (...args: unknown[]) => void;

export interface ClientEvents {
  on(event: string, listener: Listener): unknown;
  off(event: string, listener: Listener): unknown;
}

/** Listeners for these do not change the client's behavior, unlike one for errors. */
const LOST = ['close', 'end', 'reconnecting'] as const;

class ClientFollowers {
  readonly told = new Set<(isReady: boolean) => void>();
  readonly #client: ClientEvents;

  constructor(client: ClientEvents) {
    this.#client = client;
    client.on('ready', this.#ready);
    for (const event of LOST) client.on(event, this.#lost);
  }

  end(): void {
    this.#client.off('ready', this.#ready);
    for (const event of LOST) this.#client.off(event, this.#lost);
  }

  readonly #ready = (): void => {
    for (const told of [...this.told]) told(true);
  };

  readonly #lost = (): void => {
    for (const told of [...this.told]) told(false);
  };
}

const followed = new WeakMap<ClientEvents, ClientFollowers>();

/** Returns a function that ends this. */
export function followClient(client: ClientEvents, told: (isReady: boolean) => void): () => void {
  const followers = followed.get(client) ?? new ClientFollowers(client);
  followed.set(client, followers);
  followers.told.add(told);
  return () => {
    if (!followers.told.delete(told) || followers.told.size > 0) return;
    followed.delete(client);
    followers.end();
  };
}
