/**
 * Applies an analysis to one run of its query, which happens on each miss. If the keys of a selection are not known for certain,
 * its table is needed as a whole, and so is every table that takes its keys from it.
 */
import type { Dependency } from '../catalog/dependencies.pure.js';
import { type ColumnObstacle, whyNoKey } from '../catalog/table-advice.pure.js';
import type { ReadAnalysis } from './analysis.pure.js';
import { givenKeys, keysOfSelection } from './given-keys.pure.js';
import { describeColumn, ifSelective, type Loss } from './losses.pure.js';
import { type Filter, MAX_PROBED_ROWS, type Probed, type Selection } from './narrowing.pure.js';
import { type Probe, positionOf } from './probe.pure.js';

/** A probe and its result. */
export interface ProbeFindings {
  readonly probe: Probe;
  /** It is undefined if the probe has failed, and TOO_MANY if it was not sent because it has recently found too many rows. */
  readonly answer: string | undefined;
}

export interface FoundRows {
  readonly dependencies: Dependency[];
  /** Each followed table on which the value depends more widely than on the rows that it has read, once. */
  readonly losses: Loss[];
  /** The same for the look-ups that would have been precise with a probe before the query. */
  readonly unprobedLookups: Loss[];
  /** True if the probe has found nothing but too many rows. */
  readonly isProbeWasted: boolean;
}

export const TOO_MANY = 'too many';

type KeyValues = readonly (string | null)[];
type Keys = { readonly values: KeyValues } | { readonly reason: string };

const NO_PROBE =
  'The additional query that looks up the keys of this table has failed, was too slow, or got no connection. If this lasts, check the log of PostgreSQL, the indexes of the compared columns, and the max option of the pool.';
const TOO_MANY_ROWS = `The query reaches this table through more than ${MAX_PROBED_ROWS} rows, counted before its limits and before all filters other than equalities.`;
const NOT_BEFORE_QUERY =
  'The rows of this table could not be looked up before the query, because that ran in a transaction or just after a change of its role or search path, or because the replicas option is set.';
const HIDDEN_ROWS =
  'The rows of this table cannot be looked up, because it has row-level security, no readable primary key of type integer, uuid or text, or no index that begins with the compared column.';

/** @param shownKeys The primary keys in the result of a look-up that needs no probe (see shown-keys.pure.ts). */
export function rowsOf(
  analysis: ReadAnalysis,
  parameters: readonly unknown[],
  findings: ProbeFindings | undefined,
  shownKeys?: KeyValues,
): FoundRows {
  return new Run(analysis, parameters, findings, shownKeys).rows;
}

export class Run {
  readonly rows: FoundRows;
  readonly #parameters: readonly unknown[];
  readonly #findings: ProbeFindings | undefined;
  readonly #shownKeys: KeyValues | undefined;
  readonly #lists: readonly KeyValues[];
  /** For each selection so far, this says why its keys are not known. */
  readonly #failures: (string | undefined)[] = [];
  readonly #whole = new Map<string, Loss>();
  /** These count only for the tables that turn out not to be needed as a whole. */
  readonly #found: Dependency[] = [];
  readonly #coarse: Loss[];
  readonly #unprobed: Loss[] = [];
  #hasUsedProbe = false;

  constructor(
    analysis: ReadAnalysis,
    parameters: readonly unknown[],
    findings?: ProbeFindings,
    shownKeys?: KeyValues,
  ) {
    const answer = findings?.answer;
    this.#parameters = parameters;
    this.#findings = findings;
    this.#shownKeys = shownKeys;
    this.#lists = answer === undefined || answer === TOO_MANY ? [] : JSON.parse(answer);
    this.#coarse = [...analysis.coarseTables];
    for (const loss of analysis.wholeTables) this.#addWhole(loss);
    for (const selection of analysis.selections) this.#failures.push(this.#select(selection));
    const isNarrowed = ({ table }: { table: string }): boolean => !this.#whole.has(table);
    this.rows = {
      dependencies: [
        ...[...analysis.unfollowed, ...this.#whole.keys()].map((table) => ({ table, columns: [] })),
        ...this.#found.filter(isNarrowed),
      ],
      losses: [...this.#whole.values(), ...this.#coarse.filter(isNarrowed)],
      unprobedLookups: this.#unprobed.filter(isNarrowed),
      isProbeWasted: this.#lists.length > 0 && !this.#hasUsedProbe,
    };
  }

  // The next three methods are public so that mutants can override them.

  earlierFailure({ selection }: Probed): string | undefined {
    return this.#failures[selection];
  }

  overflowOf(found: readonly unknown[]): string | undefined {
    return found.length > MAX_PROBED_ROWS ? TOO_MANY_ROWS : undefined;
  }

  membersOf(selection: Selection): Keys {
    const keys = this.#membersOf(selection);
    // The column can be null in a partition that has a full replica identity.
    return 'values' in keys && keys.values.includes(null) ? { reason: HIDDEN_ROWS } : keys;
  }

  #membersOf({ members, canProbeMembers }: Selection): Keys {
    if (this.#shownKeys !== undefined) {
      const reason = this.overflowOf(this.#shownKeys);
      return reason === undefined ? { values: this.#shownKeys } : { reason };
    }
    if (members === undefined || !canProbeMembers) return { reason: HIDDEN_ROWS };
    return this.#findings?.probe.isBeforeQuery ? this.#probed(members) : { reason: NOT_BEFORE_QUERY };
  }

  /** Returns the reason if it fails. */
  #select(selection: Selection): string | undefined {
    const { table, filters } = selection;
    const lists = this.#keysOf(selection);
    if (typeof lists === 'string') {
      this.#addWhole({ table: table.name, reason: lists, fixes: [] });
      return lists;
    }
    const lookup = filters.find(({ column }, at) => !table.keys.has(column) && lists[at].length > 0);
    const hasMembers = lookup !== undefined && this.#addMembers(selection, lookup);
    // Without the members, a key among the other equalities is still better than every update of the table.
    const others = lookup === undefined || hasMembers ? [] : this.#otherKeysOf(selection);
    for (const [at, { column }] of filters.entries())
      this.#found.push({
        table: table.name,
        columns: [[column, lists[at]], ...others],
        isExact: true,
        hasMembers,
      });
    return undefined;
  }

  /** Returns the keys for each filter, or the reason why they are not known. */
  #keysOf(selection: Selection): string[][] | string {
    const given = keysOfSelection(selection, this.#parameters);
    if (typeof given === 'string') return given;
    const lists: string[][] = [];
    for (const [at, { inputs }] of selection.filters.entries()) {
      const values = new Set(given[at]);
      for (const input of inputs) {
        if (input.kind !== 'probed') continue;
        const keys = this.#probed(input);
        if ('reason' in keys) return keys.reason;
        for (const value of keys.values) if (value !== null) values.add(value);
      }
      lists.push([...values]);
    }
    return lists;
  }

  #probed(input: Probed): Keys {
    const { probe, answer } = this.#findings ?? {};
    const found = this.#lists[positionOf(input, probe?.outputs ?? [])];
    const missing = answer === TOO_MANY ? TOO_MANY_ROWS : NO_PROBE;
    const reason = this.earlierFailure(input) ?? (found === undefined ? missing : this.overflowOf(found));
    this.#hasUsedProbe ||= reason === undefined;
    return reason === undefined ? { values: found } : { reason };
  }

  /** Returns false if the members are not known. */
  #addMembers(selection: Selection, { column }: Filter): boolean {
    const { table, members } = selection;
    const keys = this.membersOf(selection);
    if ('values' in keys) {
      this.#found.push({ table: table.name, columns: [[members?.column ?? '', keys.values]], isExact: true });
      return true;
    }
    const obstacle = ifSelective(selection, whyNoKey(table, column, true) as ColumnObstacle);
    const reason = `${keys.reason} ${describeColumn(column, obstacle)}`;
    const losses = keys.reason === NOT_BEFORE_QUERY ? this.#unprobed : this.#coarse;
    losses.push({ table: table.name, reason, fixes: obstacle.fixes });
    return false;
  }

  #otherKeysOf({ table, others }: Selection): Dependency['columns'] {
    return others.flatMap((filter) => {
      const keys = table.keys.get(filter.column) === filter.type && givenKeys(filter, this.#parameters);
      return keys ? [[filter.column, keys] as const] : [];
    });
  }

  #addWhole(loss: Loss): void {
    const known = this.#whole.get(loss.table);
    this.#whole.set(loss.table, known ? { ...known, fixes: [...known.fixes, ...loss.fixes] } : loss);
  }
}
