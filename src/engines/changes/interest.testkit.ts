import { READ_LEASE_MS } from '../../base/index.js';
import type { Interest } from './change-stream.js';

/** The interest of a near cache that has the option `maxBytes`. */
export const ALL_VALUES: Interest = {
  trustsPushes: true,
  leaseMs: READ_LEASE_MS,
  deadlineMs: 1_000,
  wants: () => true,
  insistsOn: () => true,
};
