/** A command with its handler and counters. */
import {
  allCommandSpecs,
  CommandIndex,
  type CommandSpec,
  type ContainerName,
  commandTable,
  type Request,
  type SubcommandName,
} from '../../resp/index.js';
import { onlyKeyAccess } from '../acl/permissions.js';
import { type CommandTraits, onlyKeyOf, traitsOf } from '../command-facts/command-traits.js';
import { CallTimes } from './call-times.js';
import type { Handler } from './command-node.js';

/** The first calls are all timed, so that rarely used commands have exact times. */
const TIMED_FIRST = 128;
/** Of later calls one in 256 is timed, at random distances. */
const SAMPLED_ONE_OF = 256;

export class Command implements CommandTraits {
  readonly name: string;
  readonly spec: CommandSpec;
  /** The position in `allCommandSpecs`. */
  readonly id: number;
  /** Number of words including the name; negative: the minimum. */
  readonly arity: number;
  readonly flags: number;
  readonly handler: Handler;
  readonly keyAt: number;
  /** The most access to that key that a user can need. Undefined unless the command has exactly one key. */
  readonly keyAccess: number | undefined;
  readonly subcommands: CommandIndex<Command> | undefined;
  readonly children: readonly Command[];

  // Reset by CONFIG RESETSTAT
  calls = 0;
  failed = 0;
  rejected = 0;
  nextSample = 0;
  samples = 0;
  readonly #times = new CallTimes();
  /** The duration of the last sample, which stands for all calls up to the next one. */
  #sampleUs = 0;

  constructor(spec: CommandSpec, handler: Handler, children: readonly Command[]) {
    this.spec = spec;
    this.name = spec.name;
    this.arity = spec.arity;
    this.flags = traitsOf(spec);
    this.id = allCommandSpecs.indexOf(spec);
    this.keyAt = onlyKeyOf(spec);
    this.keyAccess = onlyKeyAccess(spec);
    this.handler = handler;
    this.children = children;
    this.subcommands =
      children.length === 0
        ? undefined
        : new CommandIndex(children.map((child) => [child.name.slice(spec.name.length + 1), child] as const));
  }

  /** Whether a request may have this many words. */
  takes(count: number): boolean {
    return this.arity > 0 ? count === this.arity : count >= -this.arity;
  }

  /** Sets the duration of the last call. */
  took(us: number): void {
    this.#fillUp(this.calls - 1);
    this.#times.add(us, 1);
  }

  /** Sets the duration of the last call, and of those that follow it untimed. */
  sampled(us: number): void {
    this.took(us);
    this.#sampleUs = us;
  }

  drawNextSample(): void {
    const skipped = this.calls < TIMED_FIRST ? 0 : Math.floor(Math.random() * (2 * SAMPLED_ONE_OF - 1));
    this.nextSample = this.calls + skipped;
    this.samples++;
  }

  get times(): CallTimes {
    this.#fillUp(this.calls);
    return this.#times;
  }

  #fillUp(calls: number): void {
    if (calls > this.#times.calls) this.#times.add(this.#sampleUs, calls - this.#times.calls);
  }

  resetStatistics(): void {
    this.calls = 0;
    this.failed = 0;
    this.rejected = 0;
    this.nextSample = 0;
    this.samples = 0;
    this.#times.reset();
    for (const child of this.children) child.resetStatistics();
  }
}

type Spec = (typeof commandTable)[number];

/** Commands, subcommands, and `command`, which is both. Other parents, such as `config`, have no handler. */
export type HandlerName =
  | Exclude<Spec['name'], Exclude<ContainerName, 'command'>>
  | SubcommandName<ContainerName>;

export type Handlers = Readonly<Record<HandlerName, Handler>>;

export interface CommandSet {
  readonly list: readonly Command[];
  readonly index: CommandIndex<Command>;
  readonly evalReadOnly: Command;
}

/** Returns the command or subcommand that a request names. */
export function findCommand(
  { index }: CommandSet,
  { block, starts, lengths, count }: Request,
): Command | undefined {
  const command = index.find(block, starts[0], lengths[0]);
  return command?.subcommands === undefined || count === 1
    ? command
    : command.subcommands.find(block, starts[1], lengths[1]);
}

export function buildCommands(handlers: Handlers): CommandSet {
  const byName: Readonly<Record<string, Handler>> = handlers;
  const build = (spec: CommandSpec): Command =>
    new Command(spec, byName[spec.name] ?? missing, (spec.subcommands ?? []).map(build));
  const list = commandTable.map((spec) => build(spec));
  const index = new CommandIndex(list.map((command) => [command.name, command] as const));
  const [evalReadOnly] = list.filter(({ name }) => name === 'eval_ro');
  return { list, index, evalReadOnly };
}

const missing: Handler = (session) => {
  session.out.error('ERR internal error: a parent command was executed');
};
