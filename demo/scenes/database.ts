/**
 * The pretend database of a scene: versioned rows, a fixed query time, and a pool of connections.
 *
 *   query(key) --> waits for a connection --> takes `queryMs` --> the version of the row when the query began
 */
export interface DatabaseOptions {
  readonly queryMs: number;
  /** Number of connections; Infinity for no limit. */
  readonly connections: number;
  /** Called when the number of queries under way changes. */
  readonly onChange?: (database: Database) => void;
}

export class Database {
  /** Queries so far. */
  queries = 0;
  /** Queries that run or wait, now and at most. */
  atOnce = 0;
  mostAtOnce = 0;
  readonly #options: DatabaseOptions;
  readonly #versions = new Map<string, number>();
  readonly #waiting: (() => void)[] = [];
  #running = 0;

  constructor(options: DatabaseOptions) {
    this.#options = options;
  }

  /** Resets the counts. */
  reset(): void {
    this.queries = 0;
    this.mostAtOnce = this.atOnce;
  }

  version(key: string): number {
    return this.#versions.get(key) ?? 1;
  }

  update(key: string): number {
    const version = this.version(key) + 1;
    this.#versions.set(key, version);
    return version;
  }

  /** Returns the version that the row had when the query began. */
  async query(key: string, queryMs = this.#options.queryMs): Promise<number> {
    this.queries++;
    this.atOnce++;
    this.mostAtOnce = Math.max(this.mostAtOnce, this.atOnce);
    this.#options.onChange?.(this);
    if (this.#running >= this.#options.connections) {
      await new Promise<void>((resolve) => this.#waiting.push(resolve));
    } else {
      this.#running++;
    }
    const version = this.version(key);
    await new Promise((resolve) => setTimeout(resolve, queryMs));
    const next = this.#waiting.shift();
    if (next === undefined) this.#running--;
    else next();
    this.atOnce--;
    this.#options.onChange?.(this);
    return version;
  }
}
