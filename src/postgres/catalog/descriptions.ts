/**
 * A *description* is what PostgreSQL has said about one table. It is a line with these fields, which tabs separate:
 *
 *   VERSION  OID  INDEXED  FACTS
 *
 * The version changes whenever the rest does (see catalog-queries.ts). The last two fields are JSON, and are missing if the table is not
 * published completely. The lines are kept as they are, because their hash is part of the stored format `pg1`.
 */
import { createHash } from 'node:crypto';
import type { CatalogFacts, ColumnFacts, TableFacts } from './catalog.pure.js';

/** This precedes the last field of the facts. It cannot occur in a name, because JSON escapes the quotes there. */
export const COLUMNS_FIELD = ', "columns" : ';

export class Description {
  readonly line: string;
  readonly version: string;
  readonly oid: number;
  /** The names of the indexed columns, or '' if there are none. */
  readonly indexedText: string;
  readonly factsText: string;
  readonly indexed: readonly string[] | undefined;
  readonly facts: TableFacts | undefined;

  /** @throws If the line is malformed. */
  constructor(line: string) {
    const [version, oid, indexedText = '', factsText = ''] = line.split('\t');
    this.line = line;
    this.version = version;
    this.oid = Number(oid);
    this.indexedText = indexedText;
    this.factsText = factsText;
    this.indexed = indexedText === '' ? undefined : JSON.parse(indexedText);
    this.facts = factsText === '' ? undefined : parseFacts(factsText);
  }
}

/** The columns are most of the text, so they are parsed on their first use. */
function parseFacts(text: string): TableFacts {
  const at = text.indexOf(COLUMNS_FIELD);
  const { name, membership, parts } = JSON.parse(`${text.slice(0, at)}}`);
  let columns: readonly ColumnFacts[] | undefined;
  return {
    name,
    membership,
    parts,
    get columns() {
      columns ??= JSON.parse(text.slice(at + COLUMNS_FIELD.length, -1)) as ColumnFacts[];
      return columns;
    },
  };
}

/** Joins descriptions to a catalog. It hashes what `json_agg` and `json_object_agg` would print for them. */
export class FactsBuilder {
  readonly #tables: TableFacts[] = [];
  readonly #indexed: Record<number, readonly string[]> = {};
  readonly #indexedTexts: string[] = [];
  readonly #hash = createHash('sha256').update('[');

  /** Call this in the order of the OIDs. */
  add({ oid, facts, factsText, indexed, indexedText }: Description): void {
    if (facts === undefined) return;
    if (this.#tables.push(facts) > 1) this.#hash.update(', ');
    this.#hash.update(factsText);
    if (indexed === undefined) return;
    this.#indexed[oid] = indexed;
    this.#indexedTexts.push(`"${oid}" : ${indexedText}`);
  }

  finish(): CatalogFacts {
    const indexed = this.#indexedTexts.length === 0 ? '{}' : `{ ${this.#indexedTexts.join(', ')} }`;
    const hashes = [this.#hash.update(']'), createHash('sha256').update(indexed)];
    const fingerprint = hashes.map((hash) => hash.digest('hex').slice(0, 32)).join('_');
    return { fingerprint, tables: this.#tables, indexed: this.#indexed };
  }
}
