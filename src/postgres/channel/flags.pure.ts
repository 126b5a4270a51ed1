/**
 * The flags that are up in this process. A *flag* says that a write may already be visible in PostgreSQL, although the cache does not
 * reflect it yet. Each of its entries has the form of a tag (see catalog/tags.pure.ts):
 *
 *   *            any table may change, and so may the schema
 *   16385        any row of this table may change
 *   16385:id=#…  only the rows with this value may change, and they keep it
 *
 * Its writer lowers a flag once the cache has caught up. If the writer does not, the flag ends with the first confirmed mark that this
 * process has sent FLAG_MS after receiving it. Time alone never ends a flag, because the log may be stalled.
 *
 * A *standing* flag covers many writes, and is lowered only when a read asks for that (see unread-tables.pure.ts).
 */

export const EVERY_TABLE = '*';

/** A flag covers a commit for this long after it was last raised. */
export const FLAG_MS = 1_000;
/** Every hit looks at all flags. Beyond this number, further ones are merged into one on every table. */
const MAX_FLAGS = 2_000;

/** A write without a mark saves about as much as the hit of a simple query, which gains 0.5 (see queries/payoff.pure.ts). */
const GAIN_OF_WRITE = 0.5;
const GAIN_TO_ASK = 2;

interface Entry {
  readonly tag: string;
  readonly table: string;
  /** The start of the tags that name other values of the same column, in the same form (see catalog/digests.ts). */
  readonly ofColumn: string | undefined;
}

export function tableOfEntry(entry: string): string {
  return entry.split(':', 1)[0];
}

export class Flag {
  readonly id: string;
  readonly isOnEveryTable: boolean;
  readonly isStanding: boolean;
  /** Reads wait for a limited time from here. It is when the flag first arrived, or when this process last asked to lower a standing one. */
  sinceMs: number;
  /** When this process last received the flag. */
  raisedMs: number;
  /** The balance of a standing flag. It rises with each hit that the flag prevents, and falls each time that a write renews the flag. */
  lostGain = 0;
  isUp = true;
  /** They are called when the flag ends. */
  readonly waiters = new Set<() => void>();
  readonly #entries: readonly Entry[];

  constructor(id: string, entries: readonly string[], nowMs: number, isStanding = false) {
    this.id = id;
    this.isStanding = isStanding;
    this.isOnEveryTable = entries.includes(EVERY_TABLE);
    this.sinceMs = isStanding ? Number.NEGATIVE_INFINITY : nowMs;
    this.raisedMs = nowMs;
    this.#entries = entries.map((tag) => ({
      tag,
      table: tableOfEntry(tag),
      ofColumn: tag.slice(0, tag.lastIndexOf('=') + 1) || undefined,
    }));
  }

  onRaisedAgain(nowMs: number): void {
    this.raisedMs = nowMs;
    this.lostGain = Math.max(0, this.lostGain - GAIN_OF_WRITE);
  }

  /**
   * Call this for each hit that the flag prevents. It returns true if the writer should now be asked to lower it. A session is sometimes
   * read twice between two writes, which is not worth a mark for every write. The request is retried after a while, in case it was lost.
   */
  onLostHit(gain: number, nowMs: number): boolean {
    this.lostGain += gain;
    const isDue = this.isStanding && this.lostGain >= GAIN_TO_ASK && nowMs >= this.sinceMs + FLAG_MS;
    if (isDue) this.sinceMs = nowMs;
    return isDue;
  }

  /** Returns true if the write can change a result with these tags. */
  affects(tags: readonly string[]): boolean {
    return this.isOnEveryTable || this.#entries.some((entry) => tags.some((tag) => isAffected(tag, entry)));
  }
}

function isAffected(tag: string, { tag: written, table, ofColumn }: Entry): boolean {
  if (!tag.startsWith(table)) return false;
  if (tag.length === table.length || tag === written) return true;
  if (tag[table.length] !== ':' || (tag.length === table.length + 2 && tag.endsWith('*'))) return false;
  return ofColumn === undefined || !tag.startsWith(ofColumn) || tag.includes('=', ofColumn.length);
}

export class Flags {
  /** The array is replaced after each change, so a read can keep the flags that were up when it began. */
  up: readonly Flag[] = [];

  raise(id: string, entries: readonly string[], nowMs: number, isStanding = false): void {
    const known = this.up.find((flag) => flag.id === id);
    if (known !== undefined) known.onRaisedAgain(nowMs);
    else if (this.up.length < MAX_FLAGS || id === EVERY_TABLE)
      this.up = [...this.up, new Flag(id, entries, nowMs, isStanding)];
    else this.raise(EVERY_TABLE, [EVERY_TABLE], nowMs);
  }

  standsOn(table: string): boolean {
    return this.up.some((flag) => flag.isStanding && flag.affects([table]));
  }

  lower(id: string): void {
    this.#end((flag) => flag.id === id);
  }

  /** The cache reflects the changes of rows before `rowsMs`, and those of the schema before `schemaMs`. */
  expire(rowsMs: number, schemaMs: number): void {
    this.#end((flag) => flag.raisedMs + FLAG_MS < (flag.isOnEveryTable ? schemaMs : rowsMs));
  }

  #end(isOver: (flag: Flag) => boolean): void {
    const ended = this.up.filter(isOver);
    if (ended.length === 0) return;
    for (const flag of ended) flag.isUp = false;
    this.up = this.up.filter((flag) => flag.isUp);
    for (const flag of ended) for (const waiter of flag.waiters) waiter();
  }
}
