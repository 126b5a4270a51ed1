/** Runs the work of a command that asks nodes, and prints its result or why it failed. */
import type { TextFlags } from '../connection/flag-reader.js';
import { ConnectionError } from '../connection/node-connection.js';
import { ExitCode } from '../exit-codes.js';
import { escapedJson } from '../terminal/safe-text.js';
import { wantsColor } from '../terminal/screen.js';
import { type Paint, painter } from '../terminal/text-style.js';
import { isExpected } from './cluster-view.js';

const MAX_COLUMNS = 100;
const COLUMNS_WITHOUT_TERMINAL = 80;

export interface Output {
  readonly text: string;
  /** Printed instead with --json. */
  readonly data: unknown;
  readonly code?: ExitCode;
}

/** `problems`: of the flags. `work` returns what to print, or why the command was refused. Its unexpected errors are defects. */
export async function printResult(
  flags: TextFlags,
  problems: readonly string[],
  work: () => Promise<Output | string>,
): Promise<ExitCode> {
  const fail = (message: string, code: ExitCode) => {
    process.stderr.write(`${message}\n`);
    return code;
  };
  if (problems.length > 0) return fail(problems.join('\n'), ExitCode.USAGE);
  try {
    const done = await work();
    if (typeof done === 'string')
      return fail(`${done}${/[.!?]$/.test(done) ? '' : '.'}`, ExitCode.ERROR_REPLY);
    process.stdout.write(flags['json'] === true ? `${escapedJson(JSON.stringify(done.data))}\n` : done.text);
    return done.code ?? ExitCode.OK;
  } catch (error) {
    if (!isExpected(error)) throw error;
    const code = error instanceof ConnectionError ? ExitCode.UNAVAILABLE : ExitCode.ERROR_REPLY;
    return fail((error as Error).message, code);
  }
}

export function columns(): number {
  return Math.min(process.stdout.columns || COLUMNS_WITHOUT_TERMINAL, MAX_COLUMNS);
}

export function paint(): Paint {
  return painter(wantsColor(process.stdout, process.env));
}
