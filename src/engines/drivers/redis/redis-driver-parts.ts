/**
 * A Redis driver either has its own connection or uses another library's client. This file defines the parts that
 * differ between the two cases.
 */

import type { HitConfirmer } from '../../changes/hit-confirmer.js';
import type { TimeSource } from '../../time/time-source.js';
import type { CommandSender } from '../command-sender.js';
import type { LeaseWaits, Watch } from './lease-waits.js';
import type { OwnInvalidations } from './own-invalidations.js';
import type { TagTracker } from './tags/tag-invalidation.js';

export interface RedisDriverParts {
  readonly caller: CommandSender;
  readonly description: string;
  readonly ready: () => Promise<void>;
  readonly close: () => void;
  readonly time: TimeSource;
  /** Creates the object that wakes readers who are waiting for another client's load. */
  readonly waits: (onWake: (key: string) => void, watches: Watches) => LeaseWaits;
  /**
   * Recognizes the invalidations for the driver's own writes. It is undefined if the server does not send such
   * invalidations.
   */
  readonly own?: OwnInvalidations | undefined;
  /** True if fresh values can be read with a plain GET, which requires that replies arrive complete and in order. */
  readonly readsDirectly?: boolean;
  /** True if load leases can do without scripts (see plain-leases.ts). This requires `readsDirectly`. */
  readonly hasPlainLeases?: boolean;
  /**
   * The tag tracker that all nodes of a cluster share. In a cluster, a tag's key and the tagged values may be on
   * different servers.
   */
  readonly tags?: TagTracker | undefined;
  /** True if the keys are spread over the primaries of a cluster. */
  readonly isCluster?: boolean;
  /** Returns a key for each primary. It is set if `caller` reaches all of them. */
  readonly keysOfPrimaries?: ((deadlineMs: number) => Promise<readonly Uint8Array[]>) | undefined;
  /** True if the application has chosen to read from this server as a replica. */
  readonly mayLag?: boolean;
  /** Called when the server may have begun a new history although the connection has stayed open. */
  readonly onHistoryChanged?: () => void;
  /** The prefix that `caller` prepends to all keys. */
  readonly keyPrefix?: string;
  /** Runs a call through the circuit breaker for the server that stores a tag's key. */
  readonly guardTag?: GuardTag | undefined;
  /** Called immediately before each command that has a key. */
  readonly prepare?: (key: string | Uint8Array) => void;
  /**
   * Asks the server to track the key that the next command reads. If the server is proven to report the key's next change,
   * `onTracked` is called before the reply to that command is handled.
   */
  readonly announce?: (key: string, onTracked?: () => void) => void;
  /** Call this before each plain GET. If it returns a confirmer, the working set wants the value. */
  readonly confirmerFor?: (key: string, deadlineMs: number) => HitConfirmer | undefined;
  /** Returns true if a script that finds no key can be sure that there is none. A proxy, or a slot that is moving, may hide it. */
  readonly seesOtherKeys?: () => boolean;
  /** Returns true if the server reports changes, and each report arrives before the replies to later commands. */
  readonly reportsInOrder?: () => boolean;
}

/**
 * `isChange` is true for a call that changes the tag. Such a call is attempted even if the server has recently been
 * unresponsive.
 */
export type GuardTag = <T>(
  tag: string,
  deadlineMs: number,
  call: () => Promise<T>,
  isChange: boolean,
) => Promise<T>;

/** The two ways to ask for the remaining time of a load lease. */
export interface Watches {
  /** Asks for the remaining time without tracking the key. */
  readonly look: Watch;
  /** Asks for the remaining time, and makes the server report the next change of the key. */
  readonly track: Watch;
}
