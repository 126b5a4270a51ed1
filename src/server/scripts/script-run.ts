/**
 * One run of a script. It executes the script's commands on the caller's session, in the same way as EXEC does. So
 * replication, tracking, WATCH, load leases and notifications treat them like any other commands.
 *
 * Each reply is written to the end of the session's output, and is removed again once the script has read it. Pushes to
 * the session wait until the script has its own reply.
 */
import type { Request } from '../../resp/index.js';
import { type Denial, denialOf } from '../acl/permissions.js';
import { Trait } from '../command-facts/command-traits.js';
import { absenceOf } from '../command-facts/unsupported-commands.js';
import { OutputOverflow } from '../connection/outbox.js';
import { type Command, findCommand } from '../dispatch/command.js';
import type { CommandSession } from '../dispatch/command-node.js';
import { executeWithCare } from '../dispatch/dispatch.js';
import { lacksMemory, OUT_OF_MEMORY_ERROR } from '../dispatch/out-of-memory.js';
import { ScriptStopped, tooLarge } from './lua/lua-vm.js';

/** A loop could otherwise fill the disk, or the memory of a logger that writes asynchronously. */
const MAX_LOG_MESSAGES = 100;

const denials: Readonly<Record<Denial['reason'], string>> = {
  command: "can't run this command or subcommand",
  key: "can't access at least one of the keys mentioned in the command arguments",
  channel: "can't publish to the channel mentioned in the command",
};

export class ScriptRun {
  readonly session: CommandSession;
  /** The protocol of the replies that the script receives. */
  protocol: 2 | 3 = 2;
  /** True while a command is being executed. An exception at that time is a fault of the node, not of the script. */
  isInCommand = false;
  readonly #isReadOnly: boolean;
  /** As in Redis, a full node does not stop a script that has written, or that has the flag `allow-oom`. */
  #mayExceedMemory: boolean;
  #logMessages = 0;

  constructor(session: CommandSession, isReadOnly: boolean, allowsOom: boolean) {
    this.session = session;
    this.#isReadOnly = isReadOnly;
    this.#mayExceedMemory = allowsOom || session.mayExceedMemory;
  }

  /** Calls `body`, which runs the script and writes its reply. What the script changes about its session is undone. */
  enclose(body: () => void): void {
    const { session } = this;
    const { node, db, readOnly, inExec, work, lastCommand } = session;
    const { measuredMs } = node;
    const defers = session.deferred === undefined;
    if (defers) node.outbox.defer(session);
    session.inExec = true;
    session.scriptFrom = session.out.length;
    if (!this.#isReadOnly) node.acks.beginScript();
    node.store.atomically(body);
    session.scriptFrom = -1;
    session.inExec = inExec;
    session.work = work;
    session.db = db;
    session.readOnly = readOnly;
    session.lastCommand = lastCommand;
    // The time of the script's commands is measured again as a part of the script.
    node.measuredMs = measuredMs;
    if (defers) node.outbox.undefer(session);
  }

  /** Executes or refuses a request, and returns the position of its reply in the session's output. */
  execute(request: Request): number {
    const { session } = this;
    const { out } = session;
    const at = out.length;
    const command = findCommand(session.node.commands, request);
    if (command === undefined) session.node.unsupportedCalls.record(session, request);
    const refusal = command === undefined ? unknownCommand(request) : this.#refusal(command, request);
    if (command === undefined || refusal !== undefined) {
      out.error(refusal ?? '');
      return at;
    }
    this.#mayExceedMemory ||= (command.flags & Trait.WRITE) !== 0;
    this.isInCommand = true;
    out.protocol = this.protocol;
    try {
      executeWithCare(session, command, request);
    } catch (error) {
      // Only replies of many values can overflow, and their commands change nothing.
      if (!(error instanceof OutputOverflow)) throw error;
      this.isInCommand = false;
      throw tooLarge('the reply of a command', session.node.scripts.maxBytes);
    } finally {
      out.protocol = session.protocol;
    }
    if (!this.#isReadOnly) session.node.acks.usedByScript(command, request);
    this.isInCommand = false;
    // The reply may be incomplete.
    if (session.closed) throw new ScriptStopped('its client was disconnected.');
    return at;
  }

  log(level: 'debug' | 'info' | 'warn', bytes: string): void {
    if (++this.#logMessages > MAX_LOG_MESSAGES) return;
    const text = Buffer.from(bytes, 'latin1').toString();
    this.session.node.log[level](`A script logged ${JSON.stringify(text)}.`);
  }

  #refusal(command: Command, request: Request): string | undefined {
    const { session } = this;
    if (!command.takes(request.count)) return 'ERR Wrong number of args calling Redis command from script';
    if ((command.flags & Trait.NO_SCRIPT) !== 0) return 'ERR This Redis command is not allowed from script';
    const denial = session.user.isRestricted ? denialOf(session.user, command, request) : undefined;
    if (denial !== undefined) {
      session.node.aclLog.denied(session, denial);
      return `ERR The user executing the script ${denials[denial.reason]}`;
    }
    if (this.#isReadOnly && (command.flags & (Trait.WRITE | Trait.PUBLISHES)) !== 0)
      return 'ERR Write commands are not allowed from read-only scripts.';
    const error = session.node.gate?.scriptError(session, command, request);
    if (error !== undefined || this.#mayExceedMemory || (command.flags & Trait.NEEDS_MEMORY) === 0)
      return error;
    return lacksMemory(session.node) ? OUT_OF_MEMORY_ERROR : undefined;
  }
}

function unknownCommand(request: Request): string {
  const name = request.text(0);
  const absence = absenceOf(name) || (request.count > 1 ? absenceOf(`${name}|${request.text(1)}`) : '');
  return `ERR Unknown Redis command called from script${absence && `: ${name.toUpperCase()} ${absence}`}`;
}
