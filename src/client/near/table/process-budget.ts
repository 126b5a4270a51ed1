/** The memory that all default near caches of a process share with the results of cached queries. */
import { getHeapStatistics } from 'node:v8';
import { processWide } from '../../../engines/index.js';
import { SharedBudget } from './shared-budget.pure.js';

const MB = 1024 * 1024;
/** Node.js derives its heap limit from the memory of the machine or the container, unless `--max-old-space-size` sets it. */
const HEAP_SHARE = 1 / 16;
const MIN_BYTES = 4 * MB;
/** Every full garbage collection has to visit all kept values. */
const MAX_BYTES = 128 * MB;

export function budgetWithin(heapLimitBytes: number): number {
  return Math.min(Math.max(Math.floor((heapLimitBytes * HEAP_SHARE) / MB) * MB, MIN_BYTES), MAX_BYTES);
}

export const processBudget = processWide(
  'nearBudget',
  () => new SharedBudget(budgetWithin(getHeapStatistics().heap_size_limit)),
);
