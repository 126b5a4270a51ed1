/**
 * Creates the users of a node from its options. They come from the ACL file. Unless that file defines the user
 * `default`, this user may do everything, and has the passwords from the options.
 */
import { isLoopback } from '../connection/addresses.js';
import { quotedKey } from '../quoting.js';
import { readAclFile } from './acl-file.js';
import { Password } from './password.js';
import { DEFAULT_USER, User, unrestrictedRules } from './user.js';

/** The options that define the users. An empty string means that the option is not set. */
export interface UserSettings {
  readonly password: string;
  /** A second password of the user `default`, which is valid during a rotation. */
  readonly secondaryPassword: string;
  readonly aclFile: string;
}

export interface LoadedUsers {
  readonly default: User;
  readonly ofFile: ReadonlyMap<string, User>;
  /** If there are problems, the users must not be used. */
  readonly problems: readonly string[];
  readonly warnings: readonly string[];
}

/**
 * @param host The address on which the node listens.
 * @param requirePass The byte string from CONFIG SET requirepass, which replaces `settings.password`.
 */
export function loadUsers(settings: UserSettings, host: string, requirePass?: string): LoadedUsers {
  const { aclFile } = settings;
  const file =
    aclFile === '' ? { users: new Map<string, User>(), problems: [], warnings: [] } : readAclFile(aclFile);
  const users = {
    ofFile: file.users,
    default: file.users.get(DEFAULT_USER) ?? defaultUser(settings, requirePass),
  };
  const problems = file.problems.length > 0 ? file.problems : [...openUserProblems(users, settings, host)];
  return { ...users, problems, warnings: [...file.warnings, ...defaultUserWarnings(users, settings)] };
}

export function defaultUser({ password, secondaryPassword }: UserSettings, requirePass?: string): User {
  if ((requirePass ?? password) === '') return new User(DEFAULT_USER, unrestrictedRules(undefined));
  const first = requirePass === undefined ? Password.ofPlainText(password) : Password.ofBytes(requirePass);
  const others = secondaryPassword === '' ? [] : [Password.ofPlainText(secondaryPassword)];
  return new User(DEFAULT_USER, unrestrictedRules([first, ...others]));
}

type AllUsers = Pick<LoadedUsers, 'default' | 'ofFile'>;

function* openUserProblems(
  users: AllUsers,
  { aclFile, password }: UserSettings,
  host: string,
): Generator<string> {
  for (const { name, isOpen } of new Set([users.default, ...users.ofFile.values()])) {
    if (!isOpen) continue;
    const remedy = users.ofFile.has(name)
      ? `Replace nopass with a password in ${aclFile}.`
      : `Set a password${aclFile === '' ? '' : `, or add the line "user default off" to ${aclFile}`}.`;
    if (!isLoopback(host))
      yield `The user ${quotedKey(name)} needs no password, but host ${host} can be reached from other machines. ${remedy}`;
    else if (name === DEFAULT_USER && users.ofFile.has(name) && password !== '')
      yield `A password is set, but the ACL file lets the user default in without one. ${remedy}`;
  }
}

function* defaultUserWarnings(users: AllUsers, { aclFile, password }: UserSettings): Generator<string> {
  if (users.ofFile.has(DEFAULT_USER) && password !== '')
    yield `The password option has no effect, because ${aclFile} defines the user default.`;
  if (aclFile !== '' && users.default.isOpen && !users.default.isRestricted)
    yield `Clients that do not log in may run every command as the user default. To prevent that, add the line "user default off" to ${aclFile}.`;
}
