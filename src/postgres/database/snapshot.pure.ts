/** Says which transactions a query can see, given the result of `pg_current_snapshot()`, such as '100:104:100,102'. */
export class Snapshot {
  readonly #oldestRunning: bigint;
  readonly firstUnseen: number;
  readonly running: ReadonlySet<number>;

  constructor(text: string) {
    const [xmin, xmax, running] = text.split(':');
    this.#oldestRunning = BigInt(xmin);
    this.firstUnseen = lower32Bits(xmax);
    this.running = new Set(running === '' ? [] : running.split(',').map(lower32Bits));
  }

  /** The log has only the lower 32 bits of a transaction ID, which wrap around. */
  sees(xid: number): boolean {
    return ((xid - this.firstUnseen) | 0) < 0 && !this.running.has(xid);
  }

  /** Returns true if all transactions up to this one have ended. */
  hasPassed(transactionId: bigint): boolean {
    return this.#oldestRunning > transactionId;
  }
}

function lower32Bits(transactionId: string): number {
  return Number(BigInt(transactionId) & 0xffff_ffffn);
}
