/** Each mutant disables one of the rules that keep a restart or a failover from bringing values back. */
import { vi } from 'vitest';
import { Histories, VALID } from './history/histories.js';
import { ServerHistory } from './history/server-history.js';
import { LateInvalidations } from './late-invalidations.js';
import { TagTracker } from './tags/tag-invalidation.js';

const { run, update } = ServerHistory.prototype;
const { openForLoad } = TagTracker.prototype;

/** A mutant applies to the whole process until `mockRestore` is called on its result. */
export const historyMutants = {
  trustsEveryStamp: () => vi.spyOn(Histories.prototype, 'judge').mockResolvedValue(VALID),
  marksNoSetValues: () => vi.spyOn(ServerHistory.prototype, 'putArguments', 'get').mockReturnValue([]),
  trustsValuesWithoutStamp: () => vi.spyOn(ServerHistory.prototype, 'predates').mockReturnValue(true),
  forgetsWhenHistoriesBegan: () => vi.spyOn(Histories.prototype, 'ageMs').mockResolvedValue(0),
  trustsMovedValues: () => vi.spyOn(Histories.prototype, 'continues').mockResolvedValue(true),
  dropsMovedValues: () => vi.spyOn(Histories.prototype, 'continues').mockResolvedValue(false),
  repeatsNoInvalidations: () => vi.spyOn(LateInvalidations.prototype, 'connected').mockResolvedValue(),
  stampsNoTags: () =>
    vi.spyOn(TagTracker.prototype, 'openForLoad').mockImplementation(TagTracker.prototype.open),
  ignoresNewHistoriesOfTags: () =>
    vi.spyOn(TagTracker.prototype, 'openForLoad').mockImplementation(async function (
      this: TagTracker,
      ...args
    ) {
      return { ...(await openForLoad.apply(this, args)), unchangedSinceMs: Number.NEGATIVE_INFINITY };
    }),
  trustsOldLeases: () =>
    vi.spyOn(ServerHistory.prototype, 'run').mockImplementation(function (
      this: ServerHistory,
      key,
      ms,
      call,
      lease,
    ) {
      return lease === undefined ? run.call(this, key, ms, call) : call([], ms);
    }),
  readsHistoryOnce: () =>
    vi.spyOn(ServerHistory.prototype, 'update').mockImplementation(function (this: ServerHistory, key) {
      if (this.current === undefined) update.call(this, key);
    }),
} as const;
