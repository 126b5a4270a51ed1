/** Counts the flags that this process raises. It only observes, so a write without a flag has no excuse in visibility.ts. */
import { override } from '#src/client/mutant.testkit.js';
import { EVERY_TABLE } from '#src/postgres/channel/flags.pure.js';
import { type OwnWrite, Protocol } from '#src/postgres/channel/protocol.pure.js';

export interface FlagCounts {
  onRows: number;
  onEveryTable: number;
  /** The statement was sent although the server had not passed on its flag. */
  undelivered: number;
}

/** Returns counts that are kept up to date. */
export function watchFlags(): Readonly<FlagCounts> {
  const counts = { onRows: 0, onEveryTable: 0, undelivered: 0 };
  override(
    Protocol,
    'raise',
    (original) =>
      function (this: Protocol, entries, nowMs, done) {
        if (entries.includes(EVERY_TABLE)) counts.onEveryTable++;
        else if (entries.every((entry) => entry.includes('='))) counts.onRows++;
        let write: OwnWrite | undefined;
        let isSent = false;
        const judge = (): void => {
          if (isSent && write !== undefined && write.flag.coversUntilMs < nowMs) counts.undelivered++;
        };
        write = original.call(this, entries, nowMs, () => {
          isSent = true;
          judge();
          done();
        });
        judge();
        return write;
      },
  )();
  return counts;
}
