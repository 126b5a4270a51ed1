/**
 * Writes the SQL of `followed.advise()`. It only ever adds indexes and sets a full replica identity, so no statement undoes another,
 * and later advice does not undo it either. An index that serves as the identity would log less, but updates fail once an ORM drops it.
 */
import type { Catalog, PartSize, Table } from '../catalog/catalog.pure.js';
import { counted, identifier, type Section, scriptOf } from '../catalog/sql-text.pure.js';
import { indexMethodOf, isFull } from '../catalog/table-advice.pure.js';

/** What the loads have asked of one table. It names only changes that would have saved a query. */
export interface Wish {
  readonly table: string;
  /** The columns that need an index. */
  readonly columns: Set<string>;
  needsOldValues: boolean;
  reloads: number;
  /** The probes that a full replica identity would have saved. */
  probes: number;
  isLogged: boolean;
}

export interface TableChange {
  readonly table: Table;
  readonly columns: readonly string[];
  readonly needsOldValues: boolean;
  readonly reloads: number;
  readonly probes: number;
}

/** The size of a smaller table consists mostly of free space. */
const MIN_MEASURED_BYTES = 4 * 8_192;

const COLUMN_LIST =
  'The table needs REPLICA IDENTITY FULL, but that would make its updates fail, because a publication has a column list for it.';

/** Returns what is still missing in this catalog, beginning with the table that has caused the most queries. */
export function withoutFulfilled(wishes: ReadonlyMap<string, Wish>, catalog: Catalog): TableChange[] {
  const changes = [...wishes].flatMap(([name, wish]) => {
    const table = catalog.tables.get(name);
    if (table === undefined) return [];
    const columns = table.facts.columns
      .map((column) => column.name)
      .filter((column) => wish.columns.has(column) && !table.indexed.includes(column));
    const needsOldValues = wish.needsOldValues && !isFull(table.facts);
    return columns.length > 0 || needsOldValues
      ? { table, columns, needsOldValues, reloads: wish.reloads, probes: needsOldValues ? wish.probes : 0 }
      : [];
  });
  return changes.sort((a, b) => b.reloads + b.probes - a.reloads - a.probes);
}

export function migrationOf(changes: readonly TableChange[], sizes: readonly PartSize[]): string {
  const sections = changes.map((change) => {
    const oids = change.table.facts.parts.map(({ oid }) => oid);
    return sectionOf(
      change,
      oids.flatMap((oid) => sizes.find((size) => size.oid === oid) ?? []),
    );
  });
  const text =
    'CREATE INDEX CONCURRENTLY cannot run inside a transaction. If an ORM generates your migrations, declare the indexes in its schema too.';
  const hasIndex = changes.some(({ columns }) => columns.length > 0);
  return scriptOf(hasIndex ? [{ kind: 'note', text }, ...sections] : sections);
}

function sectionOf(
  { table, columns, needsOldValues, reloads, probes }: TableChange,
  parts: readonly PartSize[],
): Section {
  const sqlOf = ({ schema, name }: PartSize): string => `${identifier(schema)}.${identifier(name)}`;
  // A partitioned table lacks CONCURRENTLY, but adopts the indexes of its partitions instead of building them.
  const indexed = [
    ...parts.filter(({ hasRows }) => hasRows),
    ...parts.slice(0, 1).filter(({ hasRows }) => !hasRows),
  ];
  const indexes = columns.flatMap((column) =>
    indexed.map(
      (part) =>
        `CREATE INDEX ${part.hasRows ? 'CONCURRENTLY ' : ''}ON ${sqlOf(part)} ${indexMethodOf(table.facts, column)}(${identifier(column)});`,
    ),
  );
  const becomesFull = needsOldValues && !parts.some(({ hasColumnList }) => hasColumnList);
  const identities = becomesFull
    ? parts.map((part) => `ALTER TABLE ${sqlOf(part)} REPLICA IDENTITY FULL;`)
    : [];
  const saved = [
    ...(reloads > 0 ? [`up to ${counted(reloads, 'reload')}`] : []),
    ...(probes > 0 ? [`${counted(probes, 'look-up')} of matching rows`] : []),
  ];
  const sentences = [
    `${table.name}: This would have saved ${saved.join(' and ')} so far.`,
    ...(columns.length > 0
      ? [
          `Each write has to maintain ${columns.length === 1 ? 'one more index' : `${columns.length} more indexes`}.`,
        ]
      : []),
    ...(becomesFull ? [`Each update and delete also writes the old row to the log${sizeOfRow(parts)}.`] : []),
    ...(needsOldValues && !becomesFull ? [COLUMN_LIST] : []),
  ];
  const [text, lines] = [sentences.join(' '), [...indexes, ...identities]];
  return lines.length > 0 ? { kind: 'run', text, lines } : { kind: 'note', text };
}

function sizeOfRow(parts: readonly PartSize[]): string {
  const total = (field: 'bytes' | 'rows'): number =>
    parts.reduce((sum, part) => sum + (part.hasRows ? part[field] : 0), 0);
  if (total('rows') <= 0 || total('bytes') < MIN_MEASURED_BYTES) return '';
  return `, which has about ${Number((total('bytes') / total('rows')).toPrecision(2))} bytes`;
}
