import type { CommandName, SubcommandName } from '../../../resp/index.js';
import { reply } from '../../connection/reply.js';
import { Mode } from '../../connection/session.js';
import type { Handler } from '../../dispatch/command-node.js';
import { textsFrom } from '../arguments.js';
import { errors, subcommandSyntax } from '../errors.js';
import { writeInfo } from './info.js';

const SHUTDOWN_OPTIONS: readonly string[] = ['NOSAVE', 'SAVE', 'NOW', 'FORCE', 'ABORT'];

export const serverHandlers = {
  info: writeInfo,

  time(session) {
    const { out, node } = session;
    const wallMs = node.clock.wallMs();
    const seconds = Math.floor(wallMs / 1000);
    reply(out, [String(seconds), String(Math.floor((wallMs - seconds * 1000) * 1000))]);
  },

  monitor(session) {
    if (session.inExec) return session.out.error("ERR MONITOR isn't allowed for DENY BLOCKING client");
    // As in Redis a second MONITOR has no reply.
    if ((session.modes & Mode.MONITOR) !== 0) return;
    session.node.monitors.add(session);
    session.out.ok();
  },

  /** SHUTDOWN [NOSAVE | SAVE] [NOW] [FORCE] [ABORT]. */
  shutdown(session, request) {
    const { out, node } = session;
    const words = new Set(textsFrom(request, 1).map((word) => word.toUpperCase()));
    const isKnown = [...words].every((word) => SHUTDOWN_OPTIONS.includes(word));
    const aborts = words.has('ABORT');
    if (!isKnown || (words.has('SAVE') && words.has('NOSAVE')) || (aborts && request.count > 2))
      return out.error(errors.syntax);
    if (aborts) return out.error('ERR No shutdown in progress.');
    if (words.has('SAVE'))
      return out.error('ERR Errors trying to SHUTDOWN: a cache keeps nothing on disk. Use SHUTDOWN NOSAVE.');
    // As in Redis the connection closes without a reply.
    node.sessions.closeAfterReply(session);
    node.requestShutdown();
  },
} satisfies Partial<Record<CommandName, Handler>>;

/** Frameworks flush functions when they reset a server. */
export const functionHandlers = {
  'function|flush'(session, request) {
    const isKnown = request.count === 2 || request.is(2, 'SYNC') || request.is(2, 'ASYNC');
    if (request.count > 3) session.out.error(subcommandSyntax(request));
    else if (isKnown) session.out.ok();
    else session.out.error('ERR FUNCTION FLUSH only supports SYNC|ASYNC option');
  },

  'function|list': (session) => session.out.array(0),

  'function|stats': ({ out }) => reply(out, { running_script: null, engines: {} }),
} satisfies Partial<Record<SubcommandName<'function'>, Handler>>;
