/** The graph of keys in the model test of nested reads (composed-model.ts), and the loaders of those keys. */
import fc from 'fast-check';
import type { Cache, LoadContext, Outcome } from '#layers/client';

export const ROWS = [0, 1, 2];
const DEPTH = 3;
const KEYS_PER_LEVEL = 2;

interface Node {
  readonly key: string;
  /** The row that the loader queries, if any. */
  readonly row: number | undefined;
  /** Whether the loader sets the row's tag itself, so that other callers do not know it. */
  readonly setsTag: boolean;
  /** The keys that the loader reads, and the method that it uses for each. */
  readonly parts: readonly { readonly key: string; readonly how: string }[];
}

/** Each key comes after those that its loader reads. */
export type Graph = readonly Node[];

export interface Built {
  /** The oldest version of each row that the value contains. An object with integer keys would not enter the working set. */
  readonly rows: readonly (number | null)[];
  readonly hasStaleParts: boolean;
  /** The versions of the parts whose loaders have contributed to it, with 0 for none. */
  readonly versions: readonly number[];
}

interface Reader {
  readonly cache: Cache;
  readonly version: number | undefined;
}

const keyOf = (level: number, at: number): string => `v${level}.${at}`;

function nodes(level: number, at: number): fc.Arbitrary<Node> {
  const how = fc.constantFrom('getOrLoad', 'getOrLoad', 'getOrLoadMany', 'get', 'getOrTicket');
  const partOf = (levels: fc.Arbitrary<number>) =>
    fc.record({ key: fc.tuple(levels, fc.nat(KEYS_PER_LEVEL - 1)).map((place) => keyOf(...place)), how });
  const row = fc.constantFrom(...ROWS);
  return fc.record({
    key: fc.constant(keyOf(level, at)),
    row: level === 0 ? row : fc.option(row, { nil: undefined, freq: 2 }),
    setsTag: fc.boolean(),
    parts:
      level === 0 ? fc.constant([]) : fc.tuple(partOf(fc.constant(level - 1)), partOf(fc.nat(level - 1))),
  });
}

export const graphs: fc.Arbitrary<Graph> = fc.tuple(
  ...Array.from({ length: (DEPTH + 1) * KEYS_PER_LEVEL }, (_, at) =>
    nodes(Math.floor(at / KEYS_PER_LEVEL), at % KEYS_PER_LEVEL),
  ),
);

type OnOutcome = (outcome: Outcome) => void;

export class Values {
  /** The version of each row in the database. */
  readonly versions = ROWS.map(() => 0);
  /** The keys whose loaders have run. */
  loads: string[] = [];
  readonly #nodes: ReadonlyMap<string, Node>;

  constructor(graph: Graph) {
    this.#nodes = new Map(graph.map((node) => [node.key, node]));
  }

  /** Returns the keys whose values contain a row. */
  keysWith(row: number): string[] {
    const contains = (key: string): boolean =>
      this.#node(key).row === row || this.#node(key).parts.some((part) => contains(part.key));
    return [...this.#nodes.keys()].filter(contains);
  }

  /** Returns a value that contains only this row. */
  of(row: number | undefined, version = 0): Built {
    return {
      rows: ROWS.map((at) => (at === row ? this.versions[at] : null)),
      hasStaleParts: false,
      versions: [version],
    };
  }

  read(reader: Reader, key: string, onOutcome: OnOutcome): Promise<Built> {
    return reader.cache.getOrLoad(
      key,
      (context) => this.#load(reader, key, context),
      this.#options(key, onOutcome),
    );
  }

  #node(key: string): Node {
    return this.#nodes.get(key) as Node;
  }

  #options(key: string, onOutcome: OnOutcome): { tags: string[]; onOutcome: OnOutcome } {
    const { row, setsTag } = this.#node(key);
    return { tags: row === undefined || setsTag ? [] : [`row:${row}`], onOutcome };
  }

  async #load(reader: Reader, key: string, context: Pick<LoadContext, 'tags'>): Promise<Built> {
    const { row, setsTag, parts } = this.#node(key);
    const own = this.of(row, reader.version);
    const [rows, versions] = [[...own.rows], new Set(own.versions)];
    this.loads.push(key);
    if (row !== undefined && setsTag) context.tags = [`row:${row}`];
    let hasStaleParts = false;
    const onOutcome: OnOutcome = (outcome) => {
      hasStaleParts ||= outcome === 'stale';
    };
    for (const value of await Promise.all(parts.map((part) => this.#readPart(reader, part, onOutcome)))) {
      hasStaleParts ||= value.hasStaleParts;
      for (const version of value.versions) versions.add(version);
      for (const [at, version] of value.rows.entries())
        if (version !== null) rows[at] = Math.min(rows[at] ?? version, version);
    }
    return { rows, hasStaleParts, versions: [...versions] };
  }

  async #readPart(reader: Reader, { key, how }: Node['parts'][number], onOutcome: OnOutcome): Promise<Built> {
    const { cache } = reader;
    if (how === 'getOrLoadMany') {
      const load = async (_keys: unknown, context: Pick<LoadContext, 'tags'>) => ({
        [key]: await this.#load(reader, key, context),
      });
      return (await cache.getOrLoadMany<Built>([key], load, this.#options(key, onOutcome)))[0] as Built;
    }
    let found: Built | undefined;
    if (how === 'get') found = await cache.get<Built>(key, { onOutcome });
    if (how === 'getOrTicket') {
      const { value, ticket } = await cache.getOrTicket<Built>(key, { wait: 0, onOutcome });
      ticket?.release();
      found = value;
    }
    return found ?? this.read(reader, key, onOutcome);
  }
}
