/**
 * Runs Lua scripts. The first call on a connection sends the source with EVAL, and later calls send only the hash with
 * EVALSHA. The later calls need not wait for the first reply, because the server executes commands in order. After
 * SCRIPT FLUSH, the server replies NOSCRIPT without executing anything, and the call is retried with EVAL.
 */
import type { Argument } from '../../connection/command-encoder.js';
import type { CallOptions, ConnectionCallOptions } from '../../connection/connection.js';
import { ClientError, ReplyFailure } from '../../errors/errors.js';
import type { TimeSource } from '../../time/time-source.js';
import { leftMs } from '../../time/time-source.js';
import type { CommandSender } from '../command-sender.js';
import type { LuaScript } from './lua/lua-script.js';
import { UnsentValues } from './tags/unsent-values.js';

export interface ScriptCall<B, R> extends ConnectionCallOptions<B, R> {
  readonly deadlineMs: number;
  /**
   * True if this call sends a value while later calls for the same key are queued behind it (see `UnsentValues`). Such
   * a call must bypass the queue.
   */
  readonly isDue?: boolean;
  /** See `LinkCallOptions.canWait`. */
  readonly canWait?: boolean;
  /** See `LinkCallOptions.isRead`. */
  readonly isRead?: boolean;
}

export class ScriptCalls {
  readonly #caller: CommandSender;
  readonly #time: TimeSource;
  readonly #prepare: ((key: string | Uint8Array) => void) | undefined;
  readonly #sent = new Set<LuaScript>();
  readonly unsent = new UnsentValues();

  /** @param prepare Called immediately before each attempt to run any script. */
  constructor(caller: CommandSender, time: TimeSource, prepare?: (key: string | Uint8Array) => void) {
    this.#caller = caller;
    this.#time = time;
    this.#prepare = prepare;
  }

  disconnected(): void {
    this.#sent.clear();
  }

  /** Runs a script on one key. `before` is called immediately before each attempt of this call. */
  run<B, R>(
    script: LuaScript,
    key: string | Uint8Array,
    args: readonly Argument[],
    options: ScriptCall<B, R>,
    before?: () => void,
  ): Promise<R> {
    const endMs = this.#time.now() + options.deadlineMs;
    const { decode, take, canWait, isRead } = options;
    const send = (deadlineMs: number, hasSource = !this.#sent.has(script)): Promise<R> => {
      const failed = (error: unknown): R | Promise<R> => {
        if (hasSource && !(error instanceof ClientError && error.mayHaveRun)) this.#sent.delete(script);
        if (!hasSource && error instanceof ReplyFailure && error.replyCode === 'NOSCRIPT')
          return send(leftMs(endMs, this.#time), true);
        if (options.failed === undefined) throw error;
        return options.failed(error);
      };
      if (hasSource) this.#sent.add(script);
      before?.();
      this.#prepare?.(key);
      const command = [
        hasSource ? 'EVAL' : 'EVALSHA',
        hasSource ? script.source : script.hash,
        1,
        key,
        ...args,
      ];
      const call = { deadlineMs, decode, take, failed, canWait, isRead };
      return this.#caller.call(command, call as CallOptions<B, R>);
    };
    const sent = options.isDue === true ? undefined : this.unsent.sent(key);
    return sent === undefined ? send(options.deadlineMs) : sent.then(() => send(leftMs(endMs, this.#time)));
  }
}
