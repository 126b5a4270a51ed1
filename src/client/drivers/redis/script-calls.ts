/**
 * Runs scripts: the first time over a connection by their text (EVAL), later by their hash (EVALSHA). Commands are
 * executed in order, so the server knows the script by then. If it has forgotten it after SCRIPT FLUSH, it answers
 * NOSCRIPT and has executed nothing; the call is then sent again by its text.
 */
import type { Argument } from '../../connection/command-encoder.js';
import type { CallOptions } from '../../connection/connection.js';
import { ClientError, ReplyFailure } from '../../errors.js';
import type { TimeSource } from '../../time.js';
import type { CommandSender } from '../command-sender.js';
import { leftMs } from '../left-ms.js';
import type { LuaScript } from './lua/lua-script.js';
import { UnsentValues } from './tags/unsent-values.js';

export interface ScriptCall<B, R> extends CallOptions<B, R> {
  readonly deadlineMs: number;
  /** Later calls about the key have waited for this one (UnsentValues), so it waits for nothing. */
  readonly isDue?: boolean;
}

export class ScriptCalls {
  readonly #caller: CommandSender;
  readonly #time: TimeSource;
  readonly #prepare: ((key: string | Uint8Array) => void) | undefined;
  readonly #sent = new Set<LuaScript>();
  readonly unsent = new UnsentValues();

  /** `prepare` is called right before each attempt of any script. */
  constructor(caller: CommandSender, time: TimeSource, prepare?: (key: string | Uint8Array) => void) {
    this.#caller = caller;
    this.#time = time;
    this.#prepare = prepare;
  }

  disconnected(): void {
    this.#sent.clear();
  }

  /** Runs a script on one key, within the deadline. `before`: like `prepare`, for this call alone. */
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
