/** A client process of the chaos test, in its namespace. */
import { nowNs, Rows } from '../harness/rows.js';
import { Seeded } from '../harness/seeded.js';
import { Callers, type Load } from './callers.js';
import type { TakenLock } from './locks.js';

export type ClientOrder =
  | { readonly kind: 'begin'; readonly load: Load; readonly seed: number }
  | { readonly kind: 'audit'; readonly keys: readonly number[] }
  | { readonly kind: 'stop' };

export interface ClientReport {
  readonly rows: Float64Array;
  readonly locks: readonly TakenLock[];
  /** All operations that ended before this are reported. */
  readonly untilNs: number;
  readonly errors: readonly string[];
  /** An audit has ended; whether it was possible. */
  readonly audited?: boolean;
  readonly isLast: boolean;
}

const REPORT_MS = 100;

const rows = new Rows();
let callers: Callers | undefined;

function report(more: Partial<ClientReport> = {}): void {
  const untilNs = nowNs();
  const told: ClientReport = {
    rows: rows.take(),
    locks: callers?.locks.splice(0) ?? [],
    untilNs,
    errors: [...(callers?.errors ?? [])],
    isLast: false,
    ...more,
  };
  process.send?.(told);
}

async function begin(load: Load, seed: number): Promise<void> {
  callers = new Callers(load, rows, new Seeded(seed));
  const timer = setInterval(report, REPORT_MS);
  await callers.run();
  clearInterval(timer);
  report({ isLast: true });
}

function failed(error: unknown): void {
  process.stderr.write(`${(error as Error).stack}\n`);
  process.exit(1);
}

// The parent has the last report, or has died.
process.once('disconnect', () => process.exit(0));
process.on('message', (order: ClientOrder) => {
  if (order.kind === 'begin') begin(order.load, order.seed).catch(failed);
  else if (order.kind === 'stop') callers?.stop();
  else callers?.audit(order.keys).then((audited) => report({ audited }), failed);
});
