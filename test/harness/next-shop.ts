/** Builds the Next.js application in test/next/shop, starts instances of it, and provides their database. */
import { execFile } from 'node:child_process';
import { once } from 'node:events';
import { cpSync, existsSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { freePort } from './ports.js';
import { start, type TestServer } from './servers.js';

const checkout = fileURLToPath(new URL('../../../', import.meta.url));
export const nextPackages = join(checkout, 'test', 'next');
const program = join(nextPackages, 'node_modules/next/dist/bin/next');
/** A PNG of one pixel. */
const PIXEL =
  'iVBORw0KGgoAAAANSUhEUgAAAAEAAAABCAYAAAAfFcSJAAAADUlEQVR42mP8z8BQDwAEhQGAhKmMIQAAAABJRU5ErkJggg==';

export const missingNext = !existsSync(program) && 'Next.js is missing: npm run test:install';

/** An HTTP server with a price for each row. All prices start at 1. */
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

export class NextShop {
  /** Next.js resolves packages only within its root directory, so this cannot be in the system's temporary directory. */
  readonly directory = mkdtempSync(join(nextPackages, 'run-'));
  readonly #env: Readonly<Record<string, string>>;

  constructor(database: ShopDatabase) {
    this.#env = { NEXT_TELEMETRY_DISABLED: '1', DATABASE_URL: database.url };
    cpSync(join(nextPackages, 'shop'), this.directory, { recursive: true });
    for (const path of ['package.json', 'dist/commonjs', 'dist/adapters/next/edge.js'])
      cpSync(join(checkout, path), join(this.directory, 'node_modules/nuthatch', path), { recursive: true });
    mkdirSync(join(this.directory, 'public'));
    writeFileSync(join(this.directory, 'public/pixel.png'), Buffer.from(PIXEL, 'base64'));
  }

  /** Returns the output of `next build`. */
  async build(cacheUrl: string): Promise<string> {
    const env = { ...process.env, ...this.#env, CACHE_URL: cacheUrl };
    const { stdout, stderr } = await promisify(execFile)(
      process.execPath,
      [program, 'build', this.directory],
      { env },
    );
    return stdout + stderr;
  }

  start(cacheUrl: string, deadline: string): Promise<TestServer> {
    const env = { ...this.#env, CACHE_URL: cacheUrl, CACHE_DEADLINE: deadline };
    return start('next', (port) => [
      'env',
      ...Object.entries(env).map(([name, value]) => `${name}=${value}`),
      ...[
        process.execPath,
        program,
        'start',
        this.directory,
        '--hostname',
        '127.0.0.1',
        '--port',
        String(port),
      ],
    ]);
  }

  remove(): void {
    rmSync(this.directory, { recursive: true, force: true });
  }
}
