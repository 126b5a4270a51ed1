/**
 * Decides which sessions may stay connected when the users change. A session is closed only if its user is removed or
 * disabled, or if it would go on receiving something that the user may no longer ask for.
 *
 * Clients wait meanwhile. Therefore the old and the new rules are compared once for each user, and subscriptions are only
 * looked at if the user has lost a channel pattern.
 */
import { Block } from '../../base/index.js';
import { Mode, type Session } from '../connection/session.js';
import { mayMonitor } from './permissions.js';
import { noRules, User } from './user.js';

/**
 * The work that one review may spend on subscriptions. A step is about one byte of a channel compared with one pattern.
 * The subscribers that remain after that are closed, so that their subscriptions are checked when they reconnect.
 */
const MAX_STEPS = 10_000_000;
const STEPS_TO_COMPILE_A_PATTERN = 300;
const STEPS_TO_BEGIN_A_MATCH = 8;

interface Change {
  readonly keepsKeys: boolean;
  /** A user with only the channel patterns that were removed. It is undefined if no channel was lost. */
  readonly lostChannels: User | undefined;
}

export class SessionReview {
  /** The number of subscribers that may not stay only because there was no time to check them. */
  unchecked = 0;
  readonly #changes = new Map<User, Change>();
  readonly #compiled = new Set<User>();
  #stepsLeft = MAX_STEPS;

  /** Whether the session may keep its subscriptions and whatever else it is waiting for, if it becomes `user`. */
  mayContinueAs(session: Session, user: User): boolean {
    const { modes, subscriptions, blocked } = session;
    if (!user.rules.isEnabled && (modes & Mode.UNAUTHENTICATED) === 0) return false;
    if ((modes & Mode.MONITOR) !== 0 && !mayMonitor(user)) return false;
    const { keepsKeys, lostChannels } = this.#change(session.user, user);
    // Without broadcasts for the keys that it has lost, the client would keep stale values of them.
    if (((modes & Mode.BROADCAST) !== 0 || blocked !== undefined) && !keepsKeys) return false;
    if (subscriptions === undefined || lostChannels === undefined) return true;
    const mayStay =
      all(
        subscriptions.pattern,
        (pattern) => this.#spend(STEPS_TO_BEGIN_A_MATCH) && user.mayUseChannelPattern(pattern),
      ) &&
      [subscriptions.channel, subscriptions.shard].every((channels) =>
        all(
          channels,
          (channel) =>
            this.#matches(lostChannels, channel) === false || this.#matches(user, channel) === true,
        ),
      );
    if (!mayStay && this.#stepsLeft < 0) this.unchecked++;
    return mayStay;
  }

  /** Returns true if `after` may still use all keys of `before`. */
  keepsKeys(before: User, after: User): boolean {
    return this.#change(before, after).keepsKeys;
  }

  #change(before: User, after: User): Change {
    let change = this.#changes.get(before);
    if (change === undefined) {
      const lost = [...before.rules.channels].filter((pattern) => !after.mayUseChannelPattern(pattern));
      change = {
        keepsKeys: after.hasKeysOf(before),
        lostChannels: lost.length === 0 ? undefined : new User('', { ...noRules(), channels: new Set(lost) }),
      };
      this.#changes.set(before, change);
    }
    return change;
  }

  /** Returns whether the user may use the channel, or undefined if there is no time left to find out. */
  #matches(user: User, channel: string): boolean | undefined {
    const compiling = this.#compiled.has(user) ? 0 : STEPS_TO_COMPILE_A_PATTERN;
    this.#compiled.add(user);
    if (!this.#spend(user.rules.channels.size * (compiling + STEPS_TO_BEGIN_A_MATCH + channel.length)))
      return undefined;
    return user.mayUseChannel(Block.of(channel), 0, channel.length);
  }

  #spend(steps: number): boolean {
    this.#stepsLeft -= steps;
    return this.#stepsLeft >= 0;
  }
}

function all(names: Iterable<string>, holds: (name: string) => boolean): boolean {
  for (const name of names) if (!holds(name)) return false;
  return true;
}
