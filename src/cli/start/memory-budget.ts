import { readableBytes } from '../../base/index.js';
import { type MemoryLimit, memoryLimit } from '../../server/index.js';
import type { MemoryAmount, Range } from '../settings/option-kinds.js';

export interface MemoryBudget {
  readonly bytes: number;
  /** How the amount was determined, such as "half of the 16.0 GB of this machine". */
  readonly reason: string;
  readonly warning: string | undefined;
}

/**
 * Converts the `max-memory` option to bytes for `nodeCount` nodes together. A percentage is clamped so that the share
 * of each node is within `range`, the sizes that a node supports.
 */
export function memoryBudget(
  amount: MemoryAmount,
  range: Range,
  limit: MemoryLimit = memoryLimit(),
  nodeCount = 1,
): MemoryBudget {
  const whole = `the ${readableBytes(limit.bytes)} ${limit.file === undefined ? 'of this machine' : `that ${limit.file} allows`}`;
  if ('percent' in amount) {
    const asked = Math.floor((limit.bytes * amount.percent) / 100);
    const bytes = Math.min(range.max * nodeCount, Math.max(range.min * nodeCount, asked));
    const share = `${amount.percent === 50 ? 'half' : `${amount.percent}%`} of ${whole}`;
    const bound = bytes < asked ? 'maximum' : 'minimum';
    const nodes = nodeCount === 1 ? 'a node' : `${nodeCount} nodes`;
    const reason =
      bytes === asked ? share : `the ${bound} for ${nodes}; ${share} would be ${readableBytes(asked)}`;
    return { bytes, reason, warning: undefined };
  }
  const warning =
    amount.bytes > limit.bytes
      ? `max-memory is ${readableBytes(amount.bytes)}, which is more than ${whole}. Lower it, or the process may run out of memory.`
      : undefined;
  return { bytes: amount.bytes, reason: 'as configured', warning };
}
