import { assert } from '../base/index.js';
import type { CommandSpec } from './command-spec.js';

/** An argument, as COMMAND DOCS describes it. */
export interface CommandArgument {
  readonly name: string;
  readonly type: ArgumentType;
  /** The literal word before the argument, or the whole `pure-token`. */
  readonly token?: string;
  /** For a key: the index of its range in `spec.keys`. */
  readonly keySpecIndex?: number;
  readonly isOptional?: boolean;
  /** The argument may be repeated; with `isMultipleToken` its token is repeated, too. */
  readonly isMultiple?: boolean;
  readonly isMultipleToken?: boolean;
  /** The choices of `oneof`, or the parts of a `block`. */
  readonly arguments?: readonly CommandArgument[];
}

export type ArgumentType =
  | 'string'
  | 'integer'
  | 'double'
  | 'key'
  | 'pattern'
  | 'unix-time'
  | 'pure-token'
  | 'oneof'
  | 'block';

/**
 * Parses the syntax of a command.
 *
 *     choice   := sequence ('|' sequence)*
 *     sequence := item*
 *     item     := WORD item-without-word*        a token and its arguments
 *               | word                           an argument
 *               | '[' choice '...'? ']'          optional; with `...` repeatable
 *               | '<' choice '...'? '>'          required; with `...` repeatable
 *
 * `key [key ...]` and `key value [key value ...]` mean that the part before the bracket may be repeated.
 */
export function parseSyntax(spec: CommandSpec): CommandArgument[] {
  const parser = new SyntaxParser(spec);
  return parser.parse().map((argument) => named(argument, spec));
}

class SyntaxParser {
  readonly #spec: CommandSpec;
  readonly #words: readonly string[];
  #at = 0;
  #keys = 0;

  constructor(spec: CommandSpec) {
    this.#spec = spec;
    this.#words = spec.syntax.match(/\.\.\.|[[\]<>|]|[^\s[\]<>|]+/g) ?? [];
  }

  parse(): CommandArgument[] {
    const sequence = this.#sequence();
    assert(this.#at === this.#words.length, `the syntax of ${this.#spec.name} has a bracket too many`);
    return sequence;
  }

  #sequence(): CommandArgument[] {
    const items: CommandArgument[] = [];
    for (;;) {
      const word = this.#words[this.#at];
      if (word === undefined || word === ']' || word === '>' || word === '|' || word === '...') return items;
      if (isToken(word)) {
        this.#at++;
        items.push(withToken(word, this.#tokenArguments()));
      } else {
        this.#item(items);
      }
    }
  }

  /** The arguments after a token. */
  #tokenArguments(): CommandArgument[] {
    const items: CommandArgument[] = [];
    for (;;) {
      const word = this.#words[this.#at];
      if (word === undefined || /^([\]>|]|\.\.\.)$/.test(word) || isToken(word)) return items;
      if (word === '[' && !this.#repeats(items.map((item) => item.name))) return items;
      this.#item(items);
    }
  }

  /** Whether `[name ... ]` with exactly these names begins here. */
  #repeats(names: readonly string[]): boolean {
    const end = this.#at + 1 + names.length;
    const inside = this.#words.slice(this.#at + 1, end);
    return names.length > 0 && inside.join(' ') === names.join(' ') && this.#words[end] === '...';
  }

  #item(items: CommandArgument[]): void {
    const word = this.#words[this.#at++];
    assert(word !== undefined, `the syntax of ${this.#spec.name} ends too early`);
    if (word === '[' || word === '<') {
      this.#bracket(items, word === '[');
    } else {
      items.push(this.#argument(word));
    }
  }

  #bracket(items: CommandArgument[], isOptional: boolean): void {
    const keysBefore = this.#keys;
    const choices = [this.#sequence()];
    while (this.#words[this.#at] === '|') {
      this.#at++;
      choices.push(this.#sequence());
    }
    const isMultiple = this.#words[this.#at] === '...';
    if (isMultiple) this.#at++;
    assert(
      this.#words[this.#at] === (isOptional ? ']' : '>'),
      `the syntax of ${this.#spec.name} lacks a bracket`,
    );
    this.#at++;
    const inside = choices.length === 1 ? joined(choices[0] ?? [], 'block') : oneOf(choices);
    const before =
      inside.type === 'block' && inside.token === undefined ? (inside.arguments ?? []) : [inside];
    const repeated = items.slice(-before.length);
    if (isOptional && isMultiple && spelled(repeated) === spelled(before)) {
      this.#keys = keysBefore;
      items.length -= before.length;
      const isMultipleToken = repeated[0]?.token !== undefined && repeated.length === 1;
      items.push({ ...joined(repeated, 'block'), isMultiple, ...(isMultipleToken && { isMultipleToken }) });
      return;
    }
    items.push({ ...inside, ...(isOptional && { isOptional }), ...(isMultiple && { isMultiple }) });
  }

  #argument(name: string): CommandArgument {
    const ranges = this.#spec.keys ?? [];
    if (ranges.length > 0 && KEY_NAMES.has(name)) {
      const keySpecIndex = Math.min(this.#keys++, ranges.length - 1);
      return { name, type: 'key', keySpecIndex };
    }
    return { name, type: UNUSUAL_TYPES.get(`${this.#spec.name} ${name}`) ?? TYPES.get(name) ?? 'string' };
  }
}

const KEY_NAMES = new Set(['key', 'key1', 'key2', 'newkey', 'source', 'destination', 'destkey']);

const INTEGERS = [
  ...[
    'seconds',
    'milliseconds',
    'increment',
    'decrement',
    'offset',
    'start',
    'end',
    'bit',
    'count',
    'cursor',
  ],
  ...['db', 'destination-db', 'index', 'index1', 'index2', 'numreplicas', 'timeout', 'protover', 'client-id'],
  ...['slot', 'min-match-len', 'port', 'stop', 'numkeys', 'numfields', 'limit'],
];

/** Types of arguments that are not strings, by name. */
const TYPES = new Map<string, ArgumentType>([
  ...INTEGERS.map((name) => [name, 'integer'] as const),
  ['unix-time-seconds', 'unix-time'],
  ['unix-time-milliseconds', 'unix-time'],
  ['pattern', 'pattern'],
  ['score', 'double'],
  ['min', 'double'],
  ['max', 'double'],
]);

const UNUSUAL_TYPES = new Map<string, ArgumentType>([
  ['incrbyfloat increment', 'double'],
  ['hincrbyfloat increment', 'double'],
  ['zrange start', 'string'],
  ['zrange stop', 'string'],
  ['setbit value', 'integer'],
  ['bitfield value', 'integer'],
]);

/** The names that Redis gives to groups of arguments, by their parts and, where needed, by command. */
const GROUP_NAMES = new Map([
  ['nx_xx_comparison-value', 'condition'],
  ['nx_xx_gt_lt', 'condition'],
  ['seconds_milliseconds_unix-time-seconds_unix-time-milliseconds_keepttl', 'expiration'],
  ['seconds_milliseconds_unix-time-seconds_unix-time-milliseconds_persist', 'expiration'],
  ['zadd nx_xx', 'condition'],
  ['zadd gt_lt', 'comparison'],
  ['count_withvalues', 'options'],
  ['byte_bit', 'index_unit'],
  ['end_byte_bit', 'end_index'],
  ['start_end_byte_bit', 'index'],
  ['encoding_offset_wrap_sat_fail_encoding_offset_value_encoding_offset_increment', 'operation'],
  ['wrap_sat_fail_encoding_offset_value_encoding_offset_increment', 'write'],
  ['encoding_offset_value_encoding_offset_increment', 'write_operation'],
  ['protover_username_password_clientname', 'arguments'],
  ['yes_no', 'mode'],
  ['write_all', 'mode'],
  ['on_off', 'enabled'],
  ['client|tracking on_off', 'status'],
  ['module-name_category_pattern', 'filterby'],
  ['async_sync', 'async'],
  ['host_port_no_one', 'args'],
  ['host_port', 'host-port'],
  ['no_one', 'no-one'],
  ['force_takeover', 'options'],
]);

function named(argument: CommandArgument, spec: CommandSpec): CommandArgument {
  const parts = argument.arguments;
  if (parts === undefined) return argument;
  const name =
    GROUP_NAMES.get(`${spec.name} ${argument.name}`) ?? GROUP_NAMES.get(argument.name) ?? argument.name;
  return { ...argument, name, arguments: parts.map((part) => named(part, spec)) };
}

function isToken(word: string): boolean {
  return /^[A-Z]/.test(word);
}

function withToken(token: string, items: readonly CommandArgument[]): CommandArgument {
  if (items.length === 0) return { name: token.toLowerCase(), type: 'pure-token', token };
  return { ...joined(items, 'block'), token };
}

function oneOf(choices: readonly (readonly CommandArgument[])[]): CommandArgument {
  const items = choices.map((choice) => joined(choice, 'block'));
  return { name: items.map((item) => item.name).join('_'), type: 'oneof', arguments: items };
}

function joined(items: readonly CommandArgument[], type: 'block'): CommandArgument {
  const [only] = items;
  if (items.length === 1 && only !== undefined) return only;
  return { name: items.map((item) => item.name).join('_'), type, arguments: items };
}

/** Equal for arguments that are written alike. */
function spelled(items: readonly CommandArgument[]): string {
  return items.map((item) => `${item.token ?? ''} ${item.name}`).join();
}
