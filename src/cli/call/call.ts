/** `nuthatch call`: sends commands to a node, one after the other, and prints the replies. */
import { createInterface } from 'node:readline';
import { connectTo, type Greeting } from '../../admin/connection/greeting.js';
import type { NodeConnection, NodeTarget } from '../../admin/connection/node-connection.js';
import { ConnectionError, GreetingError } from '../../admin/connection/node-errors.js';
import { errorText } from '../../admin/text/bytes-text.js';
import { escaped, escapedJson } from '../../admin/text/safe-text.js';
import { Block, splitAddress } from '../../base/index.js';
import { type Reply, ReplyError, ReplyPush, Request, splitInline } from '../../resp/index.js';
import { ExitCode } from '../exit-codes.js';
import { errorMessage, loginHint } from '../text/error-text.js';
import { hasOtherShards, invalidatesOneShard, oneShardMessage, readsOneShard } from './one-shard.js';
import { jsonReply, rawReply, shownReply, shownText } from './reply-text.js';

export interface CallOptions extends NodeTarget, Greeting {
  readonly format: 'shown' | 'raw' | 'json';
  /** True if commands such as FLUSHALL are meant only for the shard of the node. */
  readonly meansOneShard: boolean;
}

/** Sends the command in `words`. If `words` is empty or "-", the commands are read from standard input instead. */
export async function call(words: readonly string[], options: CallOptions): Promise<ExitCode> {
  // The reader of the output may close it early, as in `nuthatch call KEYS '*' | head`.
  process.stdout.on('error', () => process.exit(ExitCode.OK));
  let caller: Caller | undefined;
  try {
    caller = new Caller(await connectTo(options), options);
    if (words.length === 0 || (words.length === 1 && words[0] === '-')) return await callLines(caller);
    return await caller.call(words.map((word) => Buffer.from(word)));
  } catch (error) {
    if (!(error instanceof ConnectionError || error instanceof GreetingError)) throw error;
    process.stderr.write(`${errorMessage(error)}\n`);
    return error instanceof GreetingError ? ExitCode.ERROR_REPLY : ExitCode.UNAVAILABLE;
  } finally {
    caller?.close();
  }
}

async function callLines(caller: Caller): Promise<ExitCode> {
  let worst: ExitCode = ExitCode.OK;
  let number = 0;
  // Decoding as Latin-1 preserves bytes that are not valid UTF-8.
  for await (const line of createInterface({ input: process.stdin.setEncoding('latin1') })) {
    number++;
    const words = splitLine(line);
    if (words === undefined) {
      process.stderr.write(
        `Line ${number} was skipped, because a closing quote is missing or is not followed by a space.\n`,
      );
      worst = ExitCode.USAGE;
    } else if (words.length > 0) {
      worst = Math.max(worst, await caller.call(words)) as ExitCode;
    }
  }
  return worst;
}

/**
 * Splits a line into arguments by the rules for inline commands, which allow single quotes, and double quotes with
 * escapes such as \x00. Returns undefined if the quotes are unbalanced.
 */
export function splitLine(line: string): Uint8Array[] | undefined {
  const request = new Request();
  if (!splitInline(request, Block.of(line), 0, line.length)) return undefined;
  const { block, starts, lengths, count } = request;
  return Array.from({ length: count }, (_, i) => block.bytes.slice(starts[i], starts[i] + lengths[i]));
}

/** Matches the commands that reply with human-readable text, which is printed without quotes. */
const TEXTS =
  /^(INFO|CLIENT (INFO|LIST)|CLUSTER (INFO|NODES)|LATENCY (DOCTOR|GRAPH)|MEMORY (DOCTOR|MALLOC-STATS))( |$)/;

/** The commands that keep producing replies until the connection is closed. */
const ENDLESS = ['SUBSCRIBE', 'PSUBSCRIBE', 'SSUBSCRIBE', 'MONITOR'];

const MOVED = /^MOVED \d+ (.+)$/;
/** Redirections are limited because two nodes may redirect to each other while the cluster is changing. */
const MAX_REDIRECTS = 3;

class Caller {
  #connection: NodeConnection;
  #host: string;
  readonly #options: CallOptions;
  /** The reply mode that was set with CLIENT REPLY. */
  #replies: 'on' | 'off' | 'skip next' = 'on';
  #isInTransaction = false;
  /** The commands that the node has accepted and that `#checkShards` has not seen yet. A transaction may add several. */
  readonly #unchecked = new Set<string>();

  constructor(connection: NodeConnection, options: CallOptions) {
    this.#connection = connection;
    this.#options = options;
    this.#host = options.host;
  }

  close(): void {
    this.#connection.close();
  }

  async call(words: readonly Uint8Array[]): Promise<ExitCode> {
    const names = words.slice(0, 3).map((word) => Buffer.from(word).toString('latin1').toUpperCase());
    const [command] = names;
    this.#connection.send(words);
    if (!this.#isAnswered(names)) return ExitCode.OK;
    if (ENDLESS.includes(command)) return this.#printForever();
    try {
      let reply = await this.#reply(command);
      for (let redirects = 0; redirects < MAX_REDIRECTS && (await this.#redirected(reply)); redirects++) {
        this.#connection.send(words);
        reply = await this.#reply(command);
      }
      if (command === 'MULTI') this.#isInTransaction ||= !(reply instanceof ReplyError);
      else if (['EXEC', 'DISCARD', 'RESET'].includes(command)) this.#isInTransaction = false;
      const code = this.#print(reply, TEXTS.test(names.join(' ')) ? shownText : shownReply);
      if (code === ExitCode.OK) this.#unchecked.add(command);
      if (this.#isInTransaction) return code;
      // A transaction that has been discarded or aborted has executed nothing.
      if (command === 'DISCARD' || command === 'RESET' || (command === 'EXEC' && !Array.isArray(reply)))
        this.#unchecked.clear();
      return Math.max(code, await this.#checkShards()) as ExitCode;
    } catch (error) {
      // A node does not reply to SHUTDOWN. It closes the connection instead.
      if (command === 'SHUTDOWN' && error instanceof ConnectionError) return ExitCode.OK;
      throw error;
    }
  }

  /**
   * Reports the executed commands that have reached only one of several shards. Such an invalidation fails. Scripts often read
   * from one node on purpose, so a read only gets a note, and only on a terminal.
   */
  async #checkShards(): Promise<ExitCode> {
    const commands = [...this.#unchecked].filter(
      (command) => invalidatesOneShard(command) || (readsOneShard(command) && process.stderr.isTTY),
    );
    this.#unchecked.clear();
    if (commands.length === 0 || this.#options.meansOneShard) return ExitCode.OK;
    if (!(await hasOtherShards(this.#connection, () => this.#reply('')))) return ExitCode.OK;
    for (const command of commands) process.stderr.write(oneShardMessage(command, this.#connection.address));
    return commands.some(invalidatesOneShard) ? ExitCode.ERROR_REPLY : ExitCode.OK;
  }

  /** Returns the next reply. Push messages are skipped, except for unsubscribe commands, which reply with a push. */
  async #reply(command: string): Promise<Reply> {
    for (;;) {
      const reply = await this.#connection.next();
      if (!(reply instanceof ReplyPush) || command.endsWith('UNSUBSCRIBE')) return reply;
    }
  }

  /** Follows a MOVED error by connecting to the new node. Returns false for other replies and inside a transaction. */
  async #redirected(reply: Reply): Promise<boolean> {
    const address = reply instanceof ReplyError && MOVED.exec(reply.text)?.[1];
    if (!address || this.#isInTransaction) return false;
    // An address without a host refers to the host that sent the redirection.
    const named = splitAddress(address.startsWith(':') ? `-${address}` : address);
    if (named === undefined) return false;
    const host = named.host === '-' ? this.#host : named.host;
    const connection = await connectTo({ ...this.#options, host, port: named.port }).catch(
      (error: unknown) => {
        if (!(error instanceof ConnectionError && error.kind === 'nothing-listens')) throw error;
        // The usual advice is about a mistyped address, but this one comes from the cluster.
        const text = `The command was not executed. It was redirected to ${escaped(address)}, where nothing is listening.`;
        const advice = 'If the shard is failing over, try again. Otherwise, run `nuthatch cluster doctor`.';
        throw new ConnectionError('broken', error.target, text, { advice });
      },
    );
    this.#connection.close();
    this.#connection = connection;
    this.#host = host;
    return true;
  }

  #isAnswered([command, subcommand, mode]: readonly string[]): boolean {
    const before = this.#replies;
    if (before === 'skip next') this.#replies = 'on';
    if (command !== 'CLIENT' || subcommand !== 'REPLY') return before === 'on';
    if (mode === 'ON') this.#replies = 'on';
    if (mode === 'OFF') this.#replies = 'off';
    if (mode === 'SKIP' && before !== 'off') this.#replies = 'skip next';
    return mode !== 'SKIP' && mode !== 'OFF';
  }

  async #printForever(): Promise<ExitCode> {
    for (;;) {
      const code = this.#print(await this.#connection.next());
      if (code !== ExitCode.OK) return code;
    }
  }

  #print(reply: Reply, shown: (reply: Reply) => string = shownReply): ExitCode {
    const { format } = this.#options;
    if (reply instanceof ReplyError) {
      const text = errorText(reply);
      const owner = this.#isInTransaction && MOVED.exec(text)?.[1];
      const hint = owner
        ? `A transaction cannot move to another node. Use --host and --port to run it on ${owner}.\n`
        : loginHint(reply);
      process.stderr.write(`${format === 'raw' ? '' : '(error) '}${text}\n${hint}`);
      return ExitCode.ERROR_REPLY;
    }
    if (format === 'json') process.stdout.write(`${escapedJson(jsonReply(reply))}\n`);
    else if (format === 'raw') process.stdout.write(`${rawReply(reply)}\n`, 'latin1');
    else process.stdout.write(`${shown(reply)}\n`, 'latin1');
    return ExitCode.OK;
  }
}
