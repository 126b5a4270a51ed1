/** What differs between an engine with its own connection and one over the client of another library. */
import type { TimeSource } from '../../time.js';
import type { CommandSender } from '../command-sender.js';
import type { LeaseWaits, Watch } from '../lease-waits.js';
import type { OwnInvalidations } from './own-invalidations.js';
import type { TagTracker } from './tags/tag-tracker.js';

export interface RedisDriverParts {
  readonly caller: CommandSender;
  readonly description: string;
  readonly ready: () => Promise<void>;
  readonly close: () => void;
  readonly time: TimeSource;
  readonly waits: (woken: (key: string) => void, watches: Watches) => LeaseWaits;
  /** Undefined if the server reports only the changes of other clients. */
  readonly own?: OwnInvalidations | undefined;
  /** Fresh values can be read with GET: answers come in order, and whole. */
  readonly readsDirectly?: boolean;
  /** In a cluster, where the keys of tags may be on other servers than their values. */
  readonly tags?: TagTracker | undefined;
  /** What `caller` puts before all keys. */
  readonly keyPrefix?: string;
  /** Calls the server that has the key of a tag. */
  readonly guardTag?: GuardTag | undefined;
  /** Called right before each command about a key. */
  readonly prepare?: (key: string | Uint8Array) => void;
  /** The server is to report changes of what the next command reads. `granted`: called before the answer to that. */
  readonly announce?: (granted?: () => void) => void;
  /** Whether the server reports changes, and each before the answers to later commands. */
  readonly reportsInOrder?: () => boolean;
}

/** `isChange`: the call changes the tag, and is made even if its server did not answer recently. */
export type GuardTag = <T>(
  tag: string,
  deadlineMs: number,
  call: () => Promise<T>,
  isChange: boolean,
) => Promise<T>;

export interface Watches {
  readonly look: Watch;
  /** The server reports the next change. */
  readonly track: Watch;
}
