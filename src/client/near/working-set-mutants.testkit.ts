/**
 * Each mutant disables one rule of leased and confirmed hits (local-values.ts and changes/hit-confirmer.ts). A test that still passes with
 * the mutant does not protect the rule.
 */
import { AsyncResource } from 'node:async_hooks';
import { type Confirmation, HitConfirmer } from '../../engines/changes/hit-confirmer.js';
import { NuthatchDriver } from '../../engines/drivers/nuthatch/nuthatch-driver.js';
import { PushProbe } from '../../engines/drivers/redis/push-probe.js';
import { LoadBatch } from '../load/load-batch.js';
import { LocalState } from '../load/local-state.js';
import { Reader } from '../load/reader.js';
import { type Mutant, override } from '../mutant.testkit.js';
import { LocalValues } from './local-values.js';
import { Source } from './sources.js';
import { NearCache } from './table/near-cache.pure.js';
import { WaitingReads } from './waiting-reads.pure.js';

type Confirm = (key: string) => Promise<Confirmation> | undefined;

const ignoresFlushes = together(
  override(NearCache, 'flushNode', () => () => {}),
  override(NearCache, 'invalidateAll', () => () => {}),
);
const outsideOfCalls = new AsyncResource('nuthatch.mutant');

export const mutants = {
  trustsWithoutProbe: override(PushProbe, 'run', () => async (_slot, _isOptIn, onPassed) => onPassed()),
  waitsForNothing: confirming((_confirm, _key, confirmer) =>
    Promise.resolve({ confirmer, leftMs: undefined }),
  ),
  sharesWrittenConfirmation: () => {
    let unanswered: Promise<Confirmation> | undefined;
    return confirming((confirm, key) => {
      unanswered ??= confirm(key)?.finally(() => {
        unanswered = undefined;
      });
      return unanswered;
    })();
  },
  /** A node of a Redis Cluster is always asked about the same key. */
  confirmsAnotherKey: () => {
    let first: string | undefined;
    return confirming((confirm, key) => {
      first ??= key;
      return confirm(first);
    })();
  },
  /** Every value is treated as if it had come from the same connection as the first one. */
  forgetsConnection: () => {
    let first: HitConfirmer | undefined;
    return override(
      LocalValues,
      'enter',
      (enter) =>
        function (this: LocalValues, key, value, facts, stamp) {
          first ??= facts.confirmer;
          return enter.call(this, key, value, { ...facts, confirmer: first }, stamp);
        },
    )();
  },
  /** Any reply counts as a confirmation, as it would for PING. */
  acceptsRefusals: together(
    ignoresFlushes,
    confirming((confirm, key, confirmer) => confirm(key)?.then(() => ({ confirmer, leftMs: undefined }))),
  ),
  ignoresFlushes,
  forgetsTags: override(
    LocalValues,
    'enter',
    (enter) =>
      function (this: LocalValues, key, value, facts, stamp) {
        return enter.call(this, key, value, { ...facts, tags: [] }, stamp);
      },
  ),
  /** Every hit is kept, even if the server does not track its key or its tags for this connection. */
  keepsUntrackedValues: () => {
    const confirmers = new Map<string, HitConfirmer>();
    return together(
      override(
        HitConfirmer,
        'prove',
        (prove) =>
          function (this: HitConfirmer, key, deadlineMs) {
            confirmers.set(key, this);
            return prove.call(this, key, deadlineMs);
          },
      ),
      override(
        LocalState,
        'offerHit',
        (offerHit) =>
          function (this: LocalState, name, value, hit, sentMs, options) {
            const tracked = {
              confirmer: confirmers.get(name),
              stamp: this.near?.stamp() ?? hit.stamp,
            };
            return offerHit.call(this, name, value, { ...hit, ...tracked }, sentMs, options);
          },
      ),
    )();
  },
  overstaysLease: override(Source, 'renew', () => () => true),
  keepsUntrackedFills: override(
    NuthatchDriver,
    'fill',
    (fill) =>
      function (this: NuthatchDriver, key, token, payload, deadlineMs) {
        return fill.call(this, key, token, { ...payload, isKept: false }, deadlineMs);
      },
  ),
  sharesHitsWithoutLease: override(
    LocalValues,
    'enter',
    (enter) =>
      function (this: LocalValues, ...entry) {
        enter.apply(this, entry);
        return true;
      },
  ),
  letsWritesOvertake: override(WaitingReads, 'send', () => () => {}),
  restartsDeadline: confirming((confirm, key) =>
    confirm(key)?.then((outcome) => ({ ...outcome, leftMs: undefined })),
  ),
  countsNoWaitingReads: () => {
    const size = Object.getOwnPropertyDescriptor(WaitingReads.prototype, 'size') as PropertyDescriptor;
    Object.defineProperty(WaitingReads.prototype, 'size', { ...size, get: () => 0 });
    return () => void Object.defineProperty(WaitingReads.prototype, 'size', size);
  },
  readsOptionsLate: override(
    Reader,
    'getOrLoad',
    (getOrLoad) =>
      function (this: Reader, key, loader, options) {
        return Promise.resolve().then(() => getOrLoad.call(this, key, loader, options));
      },
  ),
  losesAsyncContext: confirming((confirm, key) => {
    const confirmation = confirm(key)?.then();
    if (confirmation === undefined) return undefined;
    const then = confirmation.then.bind(confirmation);
    const thenOutside = (next: (outcome: Confirmation) => unknown) => then(outsideOfCalls.bind(next));
    return Object.defineProperty(confirmation, 'then', { value: thenOutside });
  }),
  loadsBeforeConfirmation: override(LoadBatch, 'waitFor', () => () => {}),
} satisfies Record<string, Mutant>;

/** Replaces `HitConfirmer.confirm`. The replacement receives the original method. */
function confirming(
  replacement: (confirm: Confirm, key: string, confirmer: HitConfirmer) => ReturnType<Confirm>,
): Mutant {
  return override(
    HitConfirmer,
    'confirm',
    (confirm) =>
      function (this: HitConfirmer, key) {
        return replacement(confirm.bind(this), key, this);
      },
  );
}

function together(...parts: Mutant[]): Mutant {
  return () => {
    const undos = parts.map((apply) => apply());
    return () => {
      for (const undo of undos.reverse()) undo();
    };
  };
}
