/**
 * The database of the web benchmark. It is a file with the version of each product, so that all processes see a change
 * at once. The load generator changes products, and the application loads them.
 */
import { openSync, readSync, writeFileSync, writeSync } from 'node:fs';
import { setImmediate as nextIteration } from 'node:timers/promises';

export interface Product {
  readonly id: number;
  readonly version: number;
}

const VERSION_BYTES = 4;
const VARIANTS_PER_KB = 17;

export class Database {
  loads = 0;
  readonly #file: number;
  readonly #valueKb: number;
  readonly #version = new Uint32Array(1);

  /** Creates a database in which every product has version 0. */
  static create(path: string, products: number): Database {
    writeFileSync(path, Buffer.alloc(products * VERSION_BYTES));
    return new Database(path);
  }

  constructor(path: string, valueKb = 1) {
    this.#valueKb = valueKb;
    this.#file = openSync(path, 'r+');
  }

  /** Reads the product at once, and answers in the next iteration of the event loop. */
  async load(id: number): Promise<Product> {
    this.loads++;
    return nextIteration(product(id, this.versionOf(id), this.#valueKb));
  }

  versionOf(id: number): number {
    readSync(this.#file, this.#version, 0, VERSION_BYTES, id * VERSION_BYTES);
    return this.#version[0] as number;
  }

  write(id: number, version: number): void {
    this.#version[0] = version;
    writeSync(this.#file, this.#version, 0, VERSION_BYTES, id * VERSION_BYTES);
  }
}

/** Returns a record of about `kb` KB of JSON. Its many small fields make it as costly to parse as a real one. */
export function product(id: number, version: number, kb: number): Product {
  const sizes = [40, 41, 42, 43];
  for (let i = 0; i < (kb - 1) * VARIANTS_PER_KB; i++) sizes.push(44 + i);
  const record = {
    id,
    version,
    name: `Walking boots, model ${id}`,
    slug: `walking-boots-${id}`,
    description:
      'Waterproof leather boots for long days on rough ground, with a padded collar and a sole that can be replaced. ' +
      'They run small, so order one size larger than usual if you wear thick socks.',
    price: { cents: 9900 + (id % 5000), currency: 'EUR', taxRate: 0.19 },
    brand: { id: id % 97, name: `Brand ${id % 97}`, country: 'PT' },
    categories: ['outdoor', 'shoes', 'walking'],
    rating: { average: 4.5, count: id % 311 },
    isPublished: true,
    createdAt: '2026-03-14T08:00:00.000Z',
    updatedAt: '2026-11-25T16:30:00.000Z',
    images: ['front', 'side'].map((view) => ({
      url: `https://images.example.org/products/${id}/${view}.webp`,
      width: 1200,
      height: 900,
    })),
    variants: sizes.map((size) => ({
      sku: `WB-${id}-${size}`,
      size,
      color: 'brown',
      stock: (id + size) % 23,
    })),
  };
  return record;
}
