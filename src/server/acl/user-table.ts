/**
 * The current users of a node, and the logins of its sessions. `configure` is the one way to change the passwords and
 * to read the ACL file again.
 *
 * When the users change, each session continues as the new user of the same name, unless session-review.ts closes it.
 */
import { isLoopback } from '../connection/addresses.js';
import { disconnect } from '../connection/disconnect.js';
import type { Session } from '../connection/session.js';
import type { CommandNode } from '../dispatch/command-node.js';
import { defaultUser, loadUsers, type UserSettings } from './load-users.js';
import { digestOf, utf8Bytes } from './password.js';
import { SessionReview } from './session-review.js';
import { DEFAULT_USER, noRules, User } from './user.js';

export type UserTableNode = Pick<
  CommandNode,
  'options' | 'log' | 'stats' | 'sessions' | 'outbox' | 'current' | 'tracking'
>;

const WOULD_OPEN =
  'The new settings would let anyone run every command without a password. If that is intended, restart the node, or add the line "user default on nopass ~* &* +@all" to the ACL file.';

export class UserTable {
  readonly #node: UserTableNode;
  #settings: UserSettings = { password: '', secondaryPassword: '', aclFile: '' };
  /** The user of sessions that have not logged in. */
  default = defaultUser(this.#settings);
  /** True from a call of `configure` that found problems until the next one that succeeds. */
  isReloadRefused = false;
  #ofFile: ReadonlyMap<string, User> = new Map();
  /** The byte string from CONFIG SET requirepass. It replaces the option `password` until that option changes. */
  #setPassword: string | undefined;

  constructor(node: UserTableNode) {
    this.#node = node;
  }

  get aclFile(): string {
    return this.#settings.aclFile;
  }

  /** The value of the CONFIG parameter requirepass, as a byte string. */
  get requirePass(): string {
    return this.#ofFile.has(DEFAULT_USER) ? '' : (this.#setPassword ?? utf8Bytes(this.#settings.password));
  }

  /** The number of sessions that would fail to reconnect if each user kept only its first password. */
  get secondaryPasswordSessions(): number {
    let count = 0;
    for (const session of this.#node.sessions.all()) if (session.usesSecondaryPassword) count++;
    return count;
  }

  find(name: string): User | undefined {
    return name === DEFAULT_USER ? this.default : this.#ofFile.get(name);
  }

  /** Returns all users, sorted by name. */
  all(): User[] {
    return [...new Set([this.default, ...this.#ofFile.values()])].sort((a, b) => (a.name < b.name ? -1 : 1));
  }

  /**
   * Applies the settings, and reads the ACL file again. Settings that are left out keep their values. Returns the
   * problems that were found, in which case nothing has changed.
   */
  configure(changes: Partial<UserSettings> = {}): readonly string[] {
    const problems = this.#apply({ ...this.#settings, ...changes });
    this.isReloadRefused = problems.length > 0;
    return problems;
  }

  #apply(settings: UserSettings): readonly string[] {
    const { options, log } = this.#node;
    const setPassword = settings.password === this.#settings.password ? this.#setPassword : undefined;
    const loaded = loadUsers(settings, options.host, setPassword);
    if (loaded.problems.length > 0) return loaded.problems;
    // An ACL file or a configuration file may have been read while it was only half written.
    if (loaded.default.isOpen && !loaded.ofFile.has(DEFAULT_USER) && !this.default.isOpen)
      return [WOULD_OPEN];
    this.#settings = settings;
    this.#setPassword = setPassword;
    this.#replace(loaded.default, loaded.ofFile);
    for (const warning of loaded.warnings) log.warn(warning);
    if (setPassword !== undefined && !loaded.ofFile.has(DEFAULT_USER))
      log.warn('The password from CONFIG SET requirepass stays in use until the option password changes.');
    return [];
  }

  /** Returns why CONFIG SET requirepass cannot set this password, if it cannot. */
  requirePassProblem(bytes: string): string | undefined {
    const { host } = this.#node.options;
    if (this.#ofFile.has(DEFAULT_USER)) return "the ACL file defines the user 'default', so change it there";
    if (bytes === '' && !isLoopback(host))
      return `host ${host} can be reached from other machines, so a password is required`;
    return undefined;
  }

  setRequirePass(bytes: string): void {
    this.#setPassword = bytes;
    this.#replace(defaultUser(this.#settings, bytes), this.#ofFile);
  }

  /** Returns false if the login fails. As in Redis, a user without a password accepts any password. */
  logIn(session: Session, name: string, password: string): boolean {
    const digest = digestOf(password);
    const user = this.find(name);
    if (user === undefined || !user.rules.isEnabled) return false;
    if (user.rules.passwords?.some((known) => known.matches(digest)) === false) return false;
    this.#node.sessions.logIn(session, user, digest);
    if (session.usesSecondaryPassword) this.#node.stats.secondaryPasswordLogins++;
    return true;
  }

  #replace(fallback: User, ofFile: ReadonlyMap<string, User>): void {
    this.default = fallback;
    this.#ofFile = ofFile;
    const { sessions, tracking, log } = this.#node;
    const review = new SessionReview();
    for (const session of [...sessions.all()]) {
      const user = this.find(session.user.name);
      const mayStay = user !== undefined && review.mayContinueAs(session, user);
      // A near cache would otherwise go on serving keys that its user has lost.
      if (mayStay && !review.keepsKeys(session.user, user)) tracking.invalidateAll(session);
      sessions.changeUser(session, mayStay ? user : NOBODY);
      if (!mayStay) disconnect(this.#node, session);
    }
    if (review.unchecked > 0)
      log.warn(
        `Closed ${review.unchecked} subscribers whose users have lost a channel pattern, because checking all of their subscriptions would have stalled the node. They can subscribe again.`,
      );
  }
}

/** A session that closes itself with ACL LOAD has this user for the rest of its transaction. */
const NOBODY = new User('', noRules());
