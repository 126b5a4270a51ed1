import { once } from 'node:events';
import { createServer } from 'node:http';
import { freePort } from '../harness/ports.js';

/** The database of the applications in test/nextjs/apps. It is an HTTP server with a price for each row. All prices start at 1. */
export class ShopDatabase {
  readonly #prices = new Map<string, number>();
  readonly #queries = new Map<string, number>();
  readonly #held = new Map<string, (answer: () => void) => void>();
  readonly #server = createServer((request, response) => {
    const { pathname, search } = new URL(request.url as string, this.url);
    const row = pathname.slice(1);
    if (search === '?raise') this.raise(row);
    else this.#queries.set(row, this.queriesOf(row) + 1);
    const price = this.#prices.get(row) ?? 1;
    const hold = this.#held.get(row) ?? ((answer) => answer());
    this.#held.delete(row);
    hold(() => response.end(`price ${price}`));
  });
  url = '';

  async start(): Promise<void> {
    const port = await freePort();
    await once(this.#server.listen(port, '127.0.0.1'), 'listening');
    this.url = `http://127.0.0.1:${port}`;
  }

  /** Returns the text that a page shows for the new price. */
  raise(row: string): string {
    this.#prices.set(row, (this.#prices.get(row) ?? 1) + 1);
    return `price ${this.#prices.get(row)}`;
  }

  queriesOf(row: string): number {
    return this.#queries.get(row) ?? 0;
  }

  /** Resolves when the next query has read the row. Its reply is sent when the resulting function is called. */
  holdNextQuery(row: string): Promise<() => void> {
    return new Promise((resolve) => this.#held.set(row, resolve));
  }

  stop(): void {
    this.#server.close().closeAllConnections();
  }
}
