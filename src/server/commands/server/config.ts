import { Block } from '../../../base/index.js';
import type { Request, SubcommandName } from '../../../resp/index.js';
import type { Change, Parameter } from '../../config/config-parameter.js';
import { parameters, parametersByName } from '../../config/config-table.js';
import type { CommandSession, Handler } from '../../dispatch/command-node.js';
import { REDACTED } from '../../observe/secrets.js';
import { patternArgument } from '../arguments.js';
import { errors, fail } from '../errors.js';

export const configHandlers = {
  'config|get'(session, request) {
    const found = new Map<Parameter, string>();
    for (let i = 2; i < request.count; i++) if (!addMatches(session, found, request, i)) return;
    const { out, node } = session;
    out.map(found.size);
    for (const [parameter, name] of found) {
      out.bulkText(name);
      // The password would let a restricted user become the user `default`.
      const isHidden = parameter.name === 'requirepass' && session.user.isRestricted;
      out.bulkText(isHidden ? REDACTED : parameter.get(node));
    }
  },

  /** All values are checked before the first is set. */
  'config|set'(session, request) {
    const { out, node } = session;
    if (request.count % 2 !== 0) return out.error(errors.syntax);
    const chosen = chooseParameters(session, request);
    if (chosen === undefined) return;
    const changes: { readonly apply: () => void }[] = [];
    for (const [i, parameter] of chosen.entries()) {
      const change: Change = parameter.set?.(node, request.text(3 + 2 * i)) ?? {
        problem: "can't set immutable config",
      };
      if ('problem' in change) return out.error(failure(parameter.name, change.problem));
      changes.push(change);
    }
    for (const change of changes) change.apply();
    out.ok();
  },

  'config|resetstat'(session) {
    session.node.resetStatistics();
    session.out.ok();
  },

  'config|rewrite': (session) => session.out.error('ERR The server is running without a config file'),
} satisfies Partial<Record<SubcommandName<'config'>, Handler>>;

/** A name is returned in the client's spelling. */
function addMatches(
  session: CommandSession,
  found: Map<Parameter, string>,
  request: Request,
  i: number,
): boolean {
  const name = request.text(i);
  const exact = parametersByName.get(name.toLowerCase());
  if (exact !== undefined) {
    found.set(exact, name);
    return true;
  }
  const pattern = patternArgument(session, request, i, true);
  if (pattern === undefined) return false;
  for (const parameter of parameters) {
    if (pattern.matches(Block.of(parameter.name), 0, parameter.name.length))
      found.set(parameter, parameter.name);
  }
  return true;
}

function chooseParameters(session: CommandSession, request: Request): Parameter[] | undefined {
  const chosen: Parameter[] = [];
  for (let i = 2; i < request.count; i += 2) {
    const parameter = parametersByName.get(request.text(i).toLowerCase());
    if (parameter === undefined)
      return fail(session, `ERR Unknown option or number of arguments for CONFIG SET - '${request.text(i)}'`);
    if (parameter.set === undefined)
      return fail(session, failure(request.text(i), "can't set immutable config"));
    if (chosen.includes(parameter)) return fail(session, failure(request.text(i), 'duplicate parameter'));
    chosen.push(parameter);
  }
  return chosen;
}

function failure(name: string, problem: string): string {
  return `ERR CONFIG SET failed (possibly related to argument '${name}') - ${problem}`;
}
