/**
 * The Lua scripts of a node.
 *
 *   EVAL ──> script-cache ──> interpreter ──> lua/ ──redis.call──> redis-library ──> script-run ──> dispatch
 *
 * The interpreter is created for the first script. It is discarded when a script has been stopped or has filled it, and
 * the next script then creates a new one. So a node without scripts pays nothing, and no script leaves anything behind.
 *
 * A script must be able to read any collection and to delete the keys that it lists, because that is how packages invalidate a
 * tag. Its limits therefore grow with the largest collection whose members it receives.
 */
import { formatBytes } from '../../base/index.js';
import type { Collection } from '../../collections/index.js';
import type { Request } from '../../resp/index.js';
import type { CommandNode, CommandSession } from '../dispatch/command-node.js';
import { MAX_ELAPSED_MS } from '../dispatch/time-limit.js';
import { LogLimit } from '../log-limit.js';
import { WorkMeter } from '../work-meter.js';
import { Interpreter } from './interpreter.js';
import { OutOfTime, ScriptStopped } from './lua/lua-vm.js';
import { parseScript, type Script } from './parse-script.js';
import { sha1 } from './redis-library.js';
import { ScriptCache } from './script-cache.js';
import { ScriptRun } from './script-run.js';

const NUMBER_SIGN = 0x23;
/** In a cluster, a script may take this share of the write lease. */
const LEASE_SHARE = 1 / 3;
/** A member takes about this much memory in Lua, in addition to its bytes. */
const LUA_MEMBER_BYTES = 64;
/** Lua collects its garbage when its memory has doubled. */
const GARBAGE_FACTOR = 2;
/** This is a few times what it takes to read a member, to delete a key and to remove the member. */
const MEMBER_MS = 0.02;
const LOG_EVERY_MS = 60_000;
/** V8 collects all garbage several times before it refuses memory, so a node that tried for each script would stall. */
const RETRY_START_MS = 60_000;

export class Scripts {
  readonly cache = new ScriptCache();
  readonly #node: CommandNode;
  #interpreter: Interpreter | undefined;
  /** What the collections of the running script, or of its transaction, have added to its limits. */
  #allowance = { work: undefined as WorkMeter | undefined, bytes: 0, ms: 0 };
  readonly #logLimit = new LogLimit({ periodMs: LOG_EVERY_MS });
  #startFailure: { readonly reply: string; readonly untilMs: number } | undefined;

  constructor(node: CommandNode, maxMemoryBytes: number) {
    this.#node = node;
    this.cache.budgetChanged(maxMemoryBytes);
  }

  /** The memory that Lua has allocated, including garbage that has not been collected yet. */
  get interpreterBytes(): number {
    return this.#interpreter?.vm.usedBytes ?? 0;
  }

  /** The memory limit of the running script. */
  get maxBytes(): number {
    return this.#node.config.scriptMaxMemoryBytes + this.#allowance.bytes;
  }

  /** The time that has been added to the limit of this script or transaction. */
  addedMs(work: WorkMeter | undefined): number {
    return work === this.#allowance.work ? this.#allowance.ms : 0;
  }

  /** Call this when the running script receives a member of a collection. */
  allowFor({ size, count }: Collection): void {
    const allowance = this.#allowance;
    allowance.bytes = Math.max(allowance.bytes, GARBAGE_FACTOR * (size + count * LUA_MEMBER_BYTES));
    allowance.ms = Math.max(allowance.ms, Math.floor(count * MEMBER_MS));
    this.#interpreter?.vm.raiseLimits(this.#limitMs(), this.maxBytes);
  }

  /** Returns the cached script whose hash is in argument `i`. */
  find({ block, starts, lengths }: Request, i: number): Script | undefined {
    return this.cache.findAt(block, starts[i], lengths[i]);
  }

  /** Returns the script whose source is in argument `i`, or the error reply. It is neither compiled nor added to the cache. */
  parse({ block, starts, lengths }: Request, i: number): Script | string {
    const { maxSourceBytes } = this.cache;
    if (lengths[i] > maxSourceBytes)
      return `ERR The script has ${lengths[i]} bytes, but the script cache of this node holds only ${formatBytes(maxSourceBytes)}. Pass data as arguments instead of putting it into the script.`;
    const bytes = block.bytes.subarray(starts[i], starts[i] + lengths[i]);
    const sha = sha1(bytes);
    return this.cache.find(sha) ?? parseScript(sha, bytes);
  }

  /** Whether the script of an EVAL or EVALSHA request has the flag `no-writes`. */
  declaresNoWrites(command: string, request: Request): boolean {
    // Most scripts have no shebang. This check saves hashing their source twice.
    if (command === 'eval' && request.block.bytes[request.starts[1]] !== NUMBER_SIGN) return false;
    const script = command === 'evalsha' ? this.find(request, 1) : this.parse(request, 1);
    return typeof script === 'object' && script.flags.includes('no-writes');
  }

  /** Compiles a script and adds it to the cache. Returns the error reply if that fails. */
  load(session: CommandSession, script: Script): string | undefined {
    return this.#withInterpreter(session, script, undefined, () => {});
  }

  /** Loads a script, runs it with the keys and arguments of the request, and writes the reply. */
  run(
    session: CommandSession,
    script: Script,
    request: Request,
    keyCount: number,
    isReadOnly: boolean,
  ): void {
    const run = new ScriptRun(session, isReadOnly, script.flags.includes('allow-oom'));
    run.enclose(() => {
      const { out } = session;
      const from = out.length;
      const error = this.#withInterpreter(session, script, run, (one) =>
        one.run(script, run, request, keyCount),
      );
      // A session that has been closed no longer owns its writer.
      if (error === undefined || session.out !== out) return;
      out.truncate(from);
      out.error(error);
    });
  }

  flush(): void {
    this.cache.clear();
    this.#interpreter = undefined;
    this.#startFailure = undefined;
    this.#node.accountExternalBytes();
  }

  /** Compiles the script and calls `body`, within the limits. Returns the error reply if either fails. */
  #withInterpreter(
    session: CommandSession,
    script: Script,
    run: ScriptRun | undefined,
    body: (interpreter: Interpreter) => void,
  ): string | undefined {
    const node = this.#node;
    const interpreter = this.#interpreter ?? this.#start();
    if (typeof interpreter === 'string') return interpreter;
    const work = session.work ?? new WorkMeter(node.clock);
    if (work !== this.#allowance.work) this.#allowance = { work, bytes: 0, ms: 0 };
    const limitMs = this.#limitMs();
    // In a cluster, a node that is blocked for much longer counts as hung, and the script would cause a failover.
    const maxElapsedMs = node.gate === undefined ? Number.POSITIVE_INFINITY : MAX_ELAPSED_MS;
    // The scripts of a transaction share the time limit, since nothing else can run between them.
    if (session.work?.exceeds(limitMs, maxElapsedMs) === true)
      return this.#stopped(script, this.#timeReason(session.work));
    if (run !== undefined) session.work = work;
    interpreter.vm.limit(work, limitMs, maxElapsedMs, this.maxBytes);
    try {
      const error = interpreter.compile(script);
      if (error !== undefined) return error;
      this.#remember(script, run === undefined);
      body(interpreter);
      return undefined;
    } catch (error) {
      if (run?.isInCommand === true) throw error;
      this.#interpreter = undefined;
      return this.#stopped(script, error instanceof OutOfTime ? this.#timeReason(work) : reasonOf(error));
    } finally {
      if (interpreter.isSpent) this.#interpreter = undefined;
    }
  }

  /** Creates the interpreter, or returns the error reply. */
  #start(): Interpreter | string {
    const { clock, log } = this.#node;
    const failure = this.#startFailure;
    if (failure !== undefined && clock.monotonicMs() < failure.untilMs) return failure.reply;
    try {
      const { addressSpace, store, config } = this.#node;
      const settings = { maxMemoryBytes: store.maxBytes, maxClientsBytes: config.maxClientsBytes };
      this.#interpreter = addressSpace.createEngine(settings, () => new Interpreter());
      return this.#interpreter;
    } catch (error) {
      const problem = `This node cannot run scripts, because ${startProblemOf(error as Error)}`;
      log.warn(problem);
      this.#startFailure = { reply: `ERR ${problem}`, untilMs: clock.monotonicMs() + RETRY_START_MS };
      return this.#startFailure.reply;
    }
  }

  #remember(script: Script, isLoaded: boolean): void {
    const { usedBytes } = this.cache;
    this.cache.add(script, isLoaded);
    if (this.cache.usedBytes !== usedBytes) this.#node.accountExternalBytes();
  }

  /** Counts and logs a stopped script, and returns its error reply. */
  #stopped({ sha }: Script, reason: string): string {
    const { stats, clock, log } = this.#node;
    stats.stoppedScripts++;
    if (this.#logLimit.passes('stopped', clock.monotonicMs()))
      log.warn(
        `A script was stopped, because ${reason} If it was invalidating a tag, clear that package's whole cache.`,
        { sha },
      );
    return `ERR The script was stopped, because ${reason} script: ${sha}.`;
  }

  #limitMs(): number {
    return Math.min(this.#node.config.scriptTimeLimitMs, this.#leaseLimitMs()) + this.#allowance.ms;
  }

  #leaseLimitMs(): number {
    const leaseMs = this.#node.gate?.view?.topology.lease.leaseMs ?? Number.POSITIVE_INFINITY;
    return Math.floor(leaseMs * LEASE_SHARE);
  }

  #timeReason(work: WorkMeter): string {
    const limitMs = this.#limitMs();
    if (work.read() < limitMs)
      return `it blocked the node for ${MAX_ELAPSED_MS} ms, which is the most that a cluster allows. Give the node more CPU time, or do less work in one script or transaction.`;
    return this.#node.config.scriptTimeLimitMs < this.#leaseLimitMs()
      ? `it ran for more than ${limitMs} ms. Do less work in one script or transaction, or raise script-time-limit.`
      : `it ran for more than ${limitMs} ms, which is the most that the write lease of this cluster allows. Do less work in one script or transaction, or create the cluster with a longer --write-lease.`;
  }
}

function startProblemOf(error: Error): string {
  return error instanceof RangeError
    ? 'its Lua engine could not reserve 10 GB of address space. Raise the limit of the process (ulimit -v, or LimitAS in systemd), or start the node with NODE_OPTIONS=--disable-wasm-trap-handler.'
    : `its Lua engine did not start: ${error.message}`;
}

/** Rethrows an error that no script can have caused. */
function reasonOf(error: unknown): string {
  if (error instanceof ScriptStopped) return error.message;
  // The pattern matcher recurses on the native stack.
  if (error instanceof RangeError)
    return `it exhausted the interpreter (${error.message}). Simplify its patterns and data.`;
  if (error instanceof Error && error.name === 'RuntimeError')
    return `the interpreter failed (${error.message}).`;
  throw error;
}
