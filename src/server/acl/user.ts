/**
 * A user with its passwords and permissions, as in the access control lists (ACLs) of Redis. A user never changes:
 * loading the ACL file creates new ones. Names, patterns and passwords are byte strings.
 */
import { Block } from '../../base/index.js';
import { allCommandSpecs, GlobPattern } from '../../resp/index.js';
import type { Password } from './password.js';

export const DEFAULT_USER = 'default';

/** What a command does to a key. `NAME` only reveals whether it exists, which reading and writing both permit. */
export const Access = { NAME: 0, READ: 1, WRITE: 2, READ_WRITE: 3 } as const;

export interface UserRules {
  isEnabled: boolean;
  /** Undefined if the user needs no password. */
  passwords: Password[] | undefined;
  /** Maps each key pattern to the bits of `Access` that it grants. */
  keys: Map<string, number>;
  channels: Set<string>;
  /** Holds 1 for each allowed command, at its position in `allCommandSpecs`. */
  commands: Uint8Array;
  /** The first arguments with which a denied command is allowed, as in `+select|0`, by the position of the command. */
  firstArguments: Map<number, Set<string>> | undefined;
  /** The rules that led to `commands`, in order. It maps a name such as `@all` or `get` to the sign of its rule. */
  commandRules: Map<string, string>;
}

/** The rules of a new user, who cannot log in and may do nothing. */
export function noRules(): UserRules {
  return {
    isEnabled: false,
    passwords: [],
    keys: new Map(),
    channels: new Set(),
    commands: new Uint8Array(allCommandSpecs.length),
    firstArguments: undefined,
    commandRules: new Map<string, string>().set('@all', '-'),
  };
}

export function unrestrictedRules(passwords: Password[] | undefined): UserRules {
  return {
    isEnabled: true,
    passwords,
    keys: new Map([['*', Access.READ_WRITE]]),
    channels: new Set(['*']),
    commands: new Uint8Array(allCommandSpecs.length).fill(1),
    firstArguments: undefined,
    commandRules: new Map<string, string>().set('@all', '+'),
  };
}

class KeyPattern {
  readonly access: number;
  readonly #glob: GlobPattern;
  /** The text before the star, if the pattern has the usual form PREFIX*. It is compared directly, which is faster. */
  readonly #prefix: Uint8Array | undefined;

  constructor(pattern: string, access: number) {
    this.access = access;
    this.#glob = compile(pattern);
    this.#prefix = /^[^*?[\\]*\*$/.test(pattern) ? Block.of(pattern.slice(0, -1)).bytes : undefined;
  }

  matches(key: Block, at: number, length: number): boolean {
    const prefix = this.#prefix;
    if (prefix === undefined) return this.#glob.matches(key, at, length);
    if (length < prefix.length) return false;
    const { bytes } = key;
    for (let i = 0; i < prefix.length; i++) if (bytes[at + i] !== prefix[i]) return false;
    return true;
  }

  /** Whether it matches every key that begins with these bytes. */
  covers(prefix: Block, at: number, length: number): boolean {
    return this.#glob.endsInStar && this.matches(prefix, at, length);
  }
}

export class User {
  readonly name: string;
  readonly rules: Readonly<UserRules>;
  /** If false, the user may do everything, and its commands need no checks. */
  readonly isRestricted: boolean;
  /** The patterns are compiled when they are first used, because compiling those of a whole file would stall the node. */
  #keys: readonly KeyPattern[] | undefined = undefined;
  #channels: readonly GlobPattern[] | undefined = undefined;

  constructor(name: string, rules: UserRules) {
    this.name = name;
    this.rules = rules;
    this.isRestricted =
      rules.commands.includes(0) || !this.mayAccessAll(Access.READ_WRITE) || !rules.channels.has('*');
  }

  /** True if anyone can log in as this user. */
  get isOpen(): boolean {
    return this.rules.isEnabled && this.rules.passwords === undefined;
  }

  mayRun({ id }: { readonly id: number }): boolean {
    return this.rules.commands[id] === 1;
  }

  /** As in Redis, a single pattern must grant all of `access`. */
  mayAccess(key: Block, at: number, length: number, access: number): boolean {
    const patterns = this.#keys ?? this.#compileKeys();
    for (let i = 0; i < patterns.length; i++) {
      const pattern = patterns[i];
      if ((pattern.access & access) === access && pattern.matches(key, at, length)) return true;
    }
    return false;
  }

  /** Whether the user may access every key that begins with the prefix. */
  mayAccessPrefix(prefix: Block, at: number, length: number, access: number): boolean {
    return (this.#keys ?? this.#compileKeys()).some(
      (pattern) => (pattern.access & access) === access && pattern.covers(prefix, at, length),
    );
  }

  mayAccessAll(access: number): boolean {
    const granted = this.rules.keys.get('*');
    return granted !== undefined && (granted & access) === access;
  }

  /** Whether the name of the key may appear in lists, reports and notifications for this user. */
  maySee(key: string): boolean {
    return this.mayAccessAll(Access.NAME) || this.mayAccess(Block.of(key), 0, key.length, Access.NAME);
  }

  mayUseChannel(channel: Block, at: number, length: number): boolean {
    this.#channels ??= [...this.rules.channels].map(compile);
    return this.#channels.some((glob) => glob.isAll || glob.matches(channel, at, length));
  }

  /** As in Redis, PSUBSCRIBE needs exactly the same pattern in the rules. */
  mayUseChannelPattern(pattern: string): boolean {
    return this.rules.channels.has('*') || this.rules.channels.has(pattern);
  }

  /** True if this user has every key pattern of `other`, or a pattern for all keys in its place. */
  hasKeysOf(other: User): boolean {
    return [...other.rules.keys].every(
      ([pattern, access]) =>
        this.mayAccessAll(access) || ((this.rules.keys.get(pattern) ?? 0) & access) === access,
    );
  }

  #compileKeys(): readonly KeyPattern[] {
    this.#keys = [...this.rules.keys].map(([pattern, access]) => new KeyPattern(pattern, access));
    return this.#keys;
  }
}

function compile(pattern: string): GlobPattern {
  return new GlobPattern(Block.of(pattern), 0, pattern.length);
}
