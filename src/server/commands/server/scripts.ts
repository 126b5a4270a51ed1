import type { Request } from '../../../resp/index.js';
import type { HandlerName } from '../../dispatch/command.js';
import type { CommandSession, Handler } from '../../dispatch/command-node.js';
import { FIRST_KEY } from '../../scripts/interpreter.js';
import type { Script } from '../../scripts/parse-script.js';
import { errors } from '../errors.js';

const NO_SCRIPT = 'NOSCRIPT No matching script. Please use EVAL.';

export const scriptHandlers = {
  eval: evaluator(bySource, false),
  eval_ro: evaluator(bySource, true),
  evalsha: evaluator(byHash, false),
  evalsha_ro: evaluator(byHash, true),

  'script|load'(session, request) {
    const { node, out } = session;
    const script = node.scripts.parse(request, 2);
    if (typeof script === 'string') return out.error(script);
    const error = node.scripts.load(session, script);
    if (error === undefined) out.bulkText(script.sha);
    else out.error(error);
  },

  'script|exists'({ node, out }, request) {
    out.array(request.count - 2);
    for (let i = 2; i < request.count; i++) out.integer(node.scripts.find(request, i) === undefined ? 0 : 1);
  },

  'script|flush'({ node, out }, request) {
    const hasMode = request.count === 3 && (request.is(2, 'SYNC') || request.is(2, 'ASYNC'));
    if (request.count > 2 && !hasMode) return out.error('ERR SCRIPT FLUSH only support SYNC|ASYNC option');
    node.scripts.flush();
    out.ok();
  },

  // No other command runs during a script.
  'script|kill': ({ out }) => out.error('NOTBUSY No scripts in execution right now.'),
} satisfies Partial<Record<HandlerName, Handler>>;

/** Returns the script of a request, or the error reply. */
type Lookup = (session: CommandSession, request: Request) => Script | string;

function evaluator(lookUp: Lookup, isReadOnly: boolean): Handler {
  return (session, request) => {
    const { node, out } = session;
    node.monitors.showScript(session, request);
    const keyCount = request.integer(2);
    if (keyCount === undefined) return out.error(errors.notInteger);
    if (keyCount > request.count - FIRST_KEY)
      return out.error("ERR Number of keys can't be greater than number of args");
    if (keyCount < 0) return out.error("ERR Number of keys can't be negative");
    const script = lookUp(session, request);
    if (typeof script === 'string') return out.error(script);
    const hasNoWrites = script.flags.includes('no-writes');
    if (node.gate !== undefined && script.flags.includes('no-cluster'))
      return out.error("ERR Can not run script on cluster, 'no-cluster' flag is set.");
    const hasShebang = script.codeAt > 0;
    if (isReadOnly && hasShebang && !hasNoWrites)
      return out.error('ERR Can not execute a script with write flag using *_ro command.');
    node.scripts.run(session, script, request, keyCount, isReadOnly || hasNoWrites);
  };
}

function bySource({ node }: CommandSession, request: Request): Script | string {
  return node.scripts.parse(request, 1);
}

function byHash({ node }: CommandSession, request: Request): Script | string {
  return node.scripts.find(request, 1) ?? NO_SCRIPT;
}
