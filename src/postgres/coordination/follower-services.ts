import type { TimeSource } from '../../engines/index.js';
import type { Secret } from '../catalog/sealing.js';
import type { Channel } from '../channel/channel.js';
import type { Database } from '../database/database-port.js';
import type { Problems } from '../problems/current-problems.js';
import type { SharedKeys } from './shared-keys.js';

/** What all parts of one follower share. */
export interface FollowerServices {
  /** The `name` option, which is also the name of the publication. */
  readonly name: string;
  /** A random ID of this follower. */
  readonly process: string;
  readonly maxLagMs: number;
  readonly database: Database;
  /** The SERVER_IDENTITY of the server to which `url` has led last, or '' before that. The election sets it. */
  primary: string;
  /** It is a random one until the reader has passed on its own (see shared-secret.ts). */
  secret: Secret;
  readonly keys: SharedKeys;
  readonly channel: Channel;
  readonly problems: Problems;
  readonly time: TimeSource;
  /** Reads a clock that also counts the time during which the machine is suspended. */
  readonly now: () => number;
  readonly wallMs: () => number;
  readonly counts: { changedRows: number; resets: number; untrustedReads: number };
  /** Writes to the cache's logger, if it has one. */
  readonly inform: (message: string) => void;
  readonly warn: (message: string) => void;
}
