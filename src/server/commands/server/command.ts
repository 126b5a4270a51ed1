import { Block } from '../../../base/index.js';
import {
  allCommandSpecs,
  CommandKeys,
  type CommandSpec,
  categoriesOf,
  commandTable,
  type KeyRange,
  keyFlagsIn,
  type Request,
  Request as RequestValue,
  type SubcommandName,
  writeCommandDocs,
  writeCommandInfo,
} from '../../../resp/index.js';
import { reply } from '../../connection/reply.js';
import { type Command, findCommand } from '../../dispatch/command.js';
import type { CommandSession, Handler } from '../../dispatch/command-node.js';
import { patternArgument, textsFrom } from '../arguments.js';
import { errors, fail } from '../errors.js';

const keys = new CommandKeys();

export const commandHandlers = {
  command: writeAll,
  'command|count': (session) => session.out.integer(commandTable.length),

  'command|info'(session, request) {
    const { out } = session;
    if (request.count === 2) return writeAll(session);
    out.array(request.count - 2);
    for (let i = 2; i < request.count && session.node.limits.admitsReply(session, 0); i++) {
      const command = find(session, request.text(i));
      if (command === undefined) out.nil();
      else writeCommandInfo(out, command.spec);
    }
  },

  'command|docs'(session, request) {
    const { out } = session;
    const found = textsFrom(request, 2).flatMap((name) => find(session, name)?.spec ?? []);
    const chosen: readonly CommandSpec[] = request.count === 2 ? commandTable : found;
    out.map(chosen.length);
    for (const spec of chosen) if (session.node.limits.admitsReply(session, 0)) writeCommandDocs(out, spec);
  },

  /** COMMAND LIST [FILTERBY MODULE name | ACLCAT category | PATTERN pattern]. */
  'command|list'(session, request) {
    const { out } = session;
    let accepts: (spec: CommandSpec) => boolean = () => true;
    if (request.count > 2) {
      if (request.count !== 5 || !request.is(2, 'FILTERBY')) return out.error(errors.syntax);
      const argument = request.text(4);
      if (request.is(3, 'ACLCAT')) {
        const category = argument.toLowerCase();
        accepts = (spec) => (categoriesOf(spec) as readonly string[]).includes(category);
      } else if (request.is(3, 'PATTERN')) {
        const pattern = patternArgument(session, request, 4, true);
        if (pattern === undefined) return;
        accepts = (spec) => pattern.matches(Block.of(spec.name), 0, spec.name.length);
      } else if (request.is(3, 'MODULE')) {
        accepts = () => false;
      } else return out.error(errors.syntax);
    }
    const found = allCommandSpecs.filter(accepts);
    reply(
      out,
      found.map((spec) => spec.name),
    );
  },

  'command|getkeys'(session, request) {
    const found = findKeys(session, request);
    if (found === undefined) return;
    const { inner } = found;
    const { out } = session;
    out.array(keys.count);
    for (let k = 0; k < keys.count; k++) {
      const i = keys.arguments[k];
      out.bulk(inner.block, inner.starts[i], inner.lengths[i]);
    }
  },

  'command|getkeysandflags'(session, request) {
    const found = findKeys(session, request);
    if (found === undefined) return;
    const { inner, ranges } = found;
    const { out } = session;
    out.array(keys.count);
    for (let k = 0; k < keys.count; k++) {
      const i = keys.arguments[k];
      const flags = keyFlagsIn(inner, ranges[keys.ranges[k]].flags);
      out.array(2);
      out.bulk(inner.block, inner.starts[i], inner.lengths[i]);
      out.set(flags.length);
      for (const flag of flags) out.simple(flag);
    }
  },
} satisfies Partial<Record<SubcommandName<'command'> | 'command', Handler>>;

function writeAll(session: CommandSession): void {
  session.out.array(commandTable.length);
  for (const spec of commandTable) writeCommandInfo(session.out, spec);
}

function find(session: CommandSession, name: string): Command | undefined {
  const [first, second, third] = name.split('|', 3);
  if (third !== undefined) return undefined;
  const command = session.node.commands.index.find(Block.of(first), 0, first.length);
  if (second === undefined || command === undefined) return command;
  return command.subcommands?.find(Block.of(second), 0, second.length);
}

interface FoundKeys {
  /** Given to COMMAND GETKEYS. */
  readonly inner: Request;
  /** `keys.ranges` refers to these. */
  readonly ranges: readonly KeyRange[];
}

function findKeys(session: CommandSession, request: Request): FoundKeys | undefined {
  const inner = new RequestValue();
  inner.block = request.block;
  inner.count = request.count - 2;
  inner.starts = request.starts.slice(2, request.count);
  inner.lengths = request.lengths.slice(2, request.count);
  const command = findCommand(session.node.commands, inner);
  if (command === undefined) return fail(session, 'ERR Invalid command specified');
  const { arity, spec } = command;
  if (!spec.keys?.some((range) => !range.flags.includes('not_key')))
    return fail(session, 'ERR The command has no key arguments');
  if (arity > 0 ? inner.count !== arity : inner.count < -arity)
    return fail(session, 'ERR Invalid number of arguments specified for command');
  if (keys.locate(spec, inner) === 0 && !spec.flags.includes('no_mandatory_keys'))
    return fail(session, 'ERR Invalid arguments specified for command');
  return { inner, ranges: spec.keys };
}
