/**
 * Keeps the descriptions of the tables, and renews only those that have changed. The reader gets them from PostgreSQL, and stores them in
 * the cache before it announces their fingerprint. The other processes fetch the parts that they lack.
 *
 * What comes from the cache counts only if it adds up to its fingerprint. It may then still be outdated, or belong to another database.
 * That does no harm, because a load needs the announced fingerprint, and PostgreSQL describes each table whose version is not its own.
 */
import { pause } from '../../engines/index.js';
import { type CatalogFacts, isFingerprintOf } from '../catalog/catalog.pure.js';
import { Description, FactsBuilder } from '../catalog/descriptions.js';
import { digestOf } from '../catalog/digests.js';
import type { FollowerServices } from './follower-services.js';
import { type RecordIndex, SharedRecord } from './shared-record.js';

/** More tables than these are divided by their OIDs. The number of parts is a prime, because equal tables have evenly spaced OIDs. */
const [MAX_UNDIVIDED, PARTS] = [100, 61];
/** Other work gets its turn after this many descriptions have been parsed or hashed. */
const TABLES_AT_ONCE = 1_000;

/** A complete catalog. */
interface Known {
  readonly facts: CatalogFacts;
  readonly byVersion: ReadonlyMap<string, Description>;
  /** See `Database.catalogVersion`. */
  readonly version: string;
  readonly parts: readonly (readonly Description[])[];
  readonly index: RecordIndex;
}

export class SharedCatalog {
  readonly #services: FollowerServices;
  readonly #record: SharedRecord;
  #known: Known | undefined;

  constructor(services: FollowerServices) {
    this.#services = services;
    this.#record = new SharedRecord(services, 'descriptions');
  }

  /** The facts that were read or fetched last. */
  get facts(): CatalogFacts | undefined {
    return this.#known?.facts;
  }

  /** Resolves to the facts that the database has now. */
  async read(): Promise<CatalogFacts> {
    const { database } = this.#services;
    if (this.#known === undefined) await this.#fetch(await this.#record.index());
    const known = this.#known;
    if (known !== undefined && (await database.catalogVersion()) === known.version) return known.facts;
    const descriptions: Description[] = [];
    await database.describeTables([...(known?.byVersion.keys() ?? [])], (line) =>
      descriptions.push(known?.byVersion.get(line) ?? new Description(line)),
    );
    this.#known = await this.#join(descriptions);
    return this.#known.facts;
  }

  /** Stores the parts that have changed, according to the index in the cache. It never rejects. */
  async share(): Promise<void> {
    const stored = await this.#record.index();
    if (stored?.version !== this.facts?.fingerprint) await this.#store(stored);
  }

  /** Tries to get the facts with an announced fingerprint. It asks PostgreSQL only if the cache lacks them, and nobody else is asking. */
  obtain(fingerprint: string): Promise<void> {
    return this.#record.obtain({
      fetch: async () => {
        const index = await this.#record.index();
        if (isFingerprintOf(index && { fingerprint: index.version }, fingerprint)) await this.#fetch(index);
        if (isFingerprintOf(this.facts, fingerprint)) return true;
        // During a migration, the cache may already have the next catalog.
        return (await this.#services.keys.announcement())?.fingerprint !== fingerprint;
      },
      produce: async () => {
        await this.read();
        await this.#store(undefined);
      },
    });
  }

  /** This is public so that a mutant can override it. */
  addsUp({ fingerprint }: CatalogFacts, { version }: RecordIndex): boolean {
    return fingerprint === version;
  }

  async #fetch(index: RecordIndex | undefined): Promise<void> {
    if (index === undefined) return;
    const known = this.#known;
    const fetchPart = async (at: number): Promise<Description[]> => {
      const lines = String(await this.#record.part(index, at)).match(/[^\n]+/g) ?? [];
      return lines.map((line) => known?.byVersion.get(line.split('\t', 1)[0]) ?? new Description(line));
    };
    try {
      const parts: (readonly Description[])[] = [];
      for (const [at, id] of index.ids.entries())
        parts.push(known?.index.ids[at] === id ? known.parts[at] : await fetchPart(at));
      const fetched = await this.#join(parts.flat());
      if (this.addsUp(fetched.facts, index)) this.#known = fetched;
    } catch {
      // The record counts as missing.
    }
  }

  async #store(stored: RecordIndex | undefined): Promise<void> {
    if (this.#known === undefined) return;
    const { index, parts } = this.#known;
    await this.#record.store(index, (at) => parts[at].map(({ line }) => line).join('\n'), stored);
  }

  async #join(descriptions: Description[]): Promise<Known> {
    const builder = new FactsBuilder();
    const byVersion = new Map<string, Description>();
    const parts = Array.from(
      { length: descriptions.length > MAX_UNDIVIDED ? PARTS : 1 },
      (): Description[] => [],
    );
    let sum = 0n;
    for (const [at, description] of descriptions.sort((a, b) => a.oid - b.oid).entries()) {
      if (at > 0 && at % TABLES_AT_ONCE === 0) await pause(this.#services.time, 0, false);
      builder.add(description);
      byVersion.set(description.version, description);
      parts[description.oid % parts.length].push(description);
      sum += BigInt(description.version);
    }
    const facts = builder.finish();
    const ids = parts.map((part) => digestOf(part.map(({ version }) => version).join()));
    return { facts, byVersion, version: `${sum}`, parts, index: { version: facts.fingerprint, ids } };
  }
}
