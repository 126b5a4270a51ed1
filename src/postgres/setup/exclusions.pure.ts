/**
 * The tables that the user keeps out of the publication. The list is stored in the comment of the publication, so that a later run
 * without `--exclude`, perhaps by a colleague, does not publish them.
 *
 * A pattern matches the name of a table, that of its schema, or `schema.table`. Case and double quotes are ignored, because
 * excluding too much is harmless.
 */
import { nearestName } from '../../base/index.js';
import type { SetupTable } from './facts.pure.js';

const LABEL = 'Excluded by nuthatch postgres setup: ';
const STORED_LINE = new RegExp(`\\n?${LABEL}([^\\n]*)`);

export interface ExclusionChanges {
  readonly exclude: readonly string[];
  /** The patterns to remove from the stored list. */
  readonly include: readonly string[];
}

export class Exclusions {
  readonly patterns: readonly string[];
  /** The comment that the publication must have. It keeps whatever else the present one says. */
  readonly comment: string;
  readonly #added: readonly string[];
  readonly #removed: readonly string[];

  constructor(comment: string, { exclude, include }: ExclusionChanges) {
    const stored = patternsIn([STORED_LINE.exec(comment)?.[1] ?? '']);
    this.#added = patternsIn(exclude).filter((pattern) => !stored.includes(pattern));
    this.#removed = patternsIn(include);
    this.patterns = [...stored.filter((pattern) => !this.#removed.includes(pattern)), ...this.#added];
    const list = this.patterns.length === 0 ? '' : LABEL + this.patterns.join(', ');
    this.comment =
      String(this.patterns) === String(stored)
        ? comment
        : [comment.replace(STORED_LINE, ''), list].filter((part) => part !== '').join('\n');
  }

  has(table: SetupTable): boolean {
    return this.patterns.some((pattern) => isMatch(pattern, table));
  }

  /** Lists the patterns. One with a * may match nothing, which must be visible in case it is misspelled. */
  describe(tables: readonly SetupTable[]): string[] {
    return this.patterns.map((pattern) =>
      tables.some((table) => isMatch(pattern, table)) ? pattern : `${pattern} (matches no table at present)`,
    );
  }

  /** A misspelled name must be an error, because the table that was meant would be published. */
  problems(tables: readonly SetupTable[]): string[] {
    const matching = (pattern: string): SetupTable[] => tables.filter((table) => isMatch(pattern, table));
    const unknown = this.#added.filter((pattern) => !pattern.includes('*') && matching(pattern).length === 0);
    const stillExcluded = this.#removed.filter((pattern) => matching(pattern).some((one) => this.has(one)));
    return [
      ...unknown.map((pattern) => {
        const nearest = nearestName(pattern, [...new Set(tables.flatMap(namesOf))]);
        const hint = nearest === undefined ? '' : ` Did you mean '${nearest}'?`;
        return `--exclude names '${pattern}', but the database has no such table or schema.${hint} To exclude one that does not exist yet, write '${pattern}*'. Instead of a partition, name its table.`;
      }),
      ...stillExcluded.map(
        (pattern) =>
          `--include names '${pattern}', but can only remove a whole entry from the excluded names, which are: ${this.patterns.join(', ')}.`,
      ),
    ];
  }
}

function patternsIn(lists: readonly string[]): string[] {
  const patterns = lists.flatMap((list) => list.split(/[,\n]/)).map(normalized);
  return [...new Set(patterns)].filter((pattern) => pattern !== '');
}

function normalized(name: string): string {
  return name.replaceAll('"', '').trim().toLowerCase();
}

function namesOf({ schema, name }: SetupTable): string[] {
  return [name, schema, `${schema}.${name}`].map(normalized);
}

function isMatch(pattern: string, table: SetupTable): boolean {
  const [first, ...pieces] = pattern.split('*');
  const last = pieces.pop();
  return namesOf(table).some((name) => {
    if (last === undefined) return name === first;
    let at = first.length;
    for (const piece of pieces) {
      if (!name.includes(piece, at)) return false;
      at = name.indexOf(piece, at) + piece.length;
    }
    return name.startsWith(first) && name.slice(at).endsWith(last);
  });
}
