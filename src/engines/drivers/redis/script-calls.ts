/**
 * Runs Lua scripts. The first call on a connection sends the source with EVAL, and later calls send only the hash with
 * EVALSHA. The later calls need not wait for the first reply, because the server executes commands in order. After
 * SCRIPT FLUSH, the server replies NOSCRIPT without executing anything, and the call is retried with EVAL.
 */
import type { Argument } from '../../connection/command-encoder.js';
import type { CallOptions } from '../../connection/connection.js';
import { ClientError, ReplyFailure } from '../../errors/errors.js';
import type { TimeSource } from '../../time/time-source.js';
import { leftMs } from '../../time/time-source.js';
import type { CommandSender } from '../command-sender.js';
import type { LuaScript } from './lua/lua-script.js';
import { UnsentValues } from './tags/unsent-values.js';

export interface ScriptCall<B, R> extends CallOptions<B, R> {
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
  async run<B, R>(
    script: LuaScript,
    key: string | Uint8Array,
    args: readonly Argument[],
    options: ScriptCall<B, R>,
    before: () => void = () => {},
  ): Promise<R> {
    const endMs = this.#time.now() + options.deadlineMs;
    const sent = options.isDue === true ? undefined : this.unsent.sent(key);
    if (sent !== undefined) {
      await sent;
      options = { ...options, deadlineMs: leftMs(endMs, this.#time) };
    }
    const isFirst = !this.#sent.has(script);
    if (isFirst) this.#sent.add(script);
    before();
    this.#prepare?.(key);
    try {
      const command = isFirst ? 'EVAL' : 'EVALSHA';
      const text = isFirst ? script.source : script.hash;
      return await this.#caller.call([command, text, 1, key, ...args], options);
    } catch (error) {
      if (isFirst && !(error instanceof ClientError && error.mayHaveRun)) this.#sent.delete(script);
      if (!(error instanceof ReplyFailure) || error.replyCode !== 'NOSCRIPT') throw error;
      const deadlineMs = leftMs(endMs, this.#time);
      before();
      this.#prepare?.(key);
      return this.#caller.call(['EVAL', script.source, 1, key, ...args], { ...options, deadlineMs });
    }
  }
}
