/** Prints the result of a command that queries nodes, or the reason why it failed. */

import { ConnectionError, isExpected } from '../../admin/connection/node-errors.js';
import type { AdminRefusal } from '../../admin/index.js';
import { escapedJson } from '../../admin/text/safe-text.js';
import { ExitCode } from '../exit-codes.js';
import type { TextFlags } from '../settings/flag-reader.js';
import { errorMessage } from '../text/error-text.js';
import { refusalText } from '../text/refusal-text.js';
import { wantsColor } from './screen.js';
import { type Paint, painter } from './text-style.js';

const MAX_COLUMNS = 100;
const COLUMNS_WITHOUT_TERMINAL = 80;

export interface Output {
  readonly text: string;
  /** The value that is printed as JSON, in place of `text`, if `--json` is set. */
  readonly data: unknown;
  readonly code?: ExitCode;
}

/**
 * Runs `work`, prints its result, and returns the exit code. Unexpected errors are bugs, and are rethrown.
 *
 * @param problems The problems with the flags. If there are any, they are printed and `work` is not run.
 * @param work Returns the output, or the reason why the operation was refused.
 */
export async function printResult(
  flags: TextFlags,
  problems: readonly string[],
  work: () => Promise<Output | AdminRefusal>,
): Promise<ExitCode> {
  if (problems.length > 0) return fail(problems.join('\n'), ExitCode.USAGE);
  try {
    const done = await work();
    if ('refused' in done) return fail(refusalText(done), ExitCode.ERROR_REPLY);
    process.stdout.write(flags['json'] === true ? `${escapedJson(JSON.stringify(done.data))}\n` : done.text);
    return done.code ?? ExitCode.OK;
  } catch (error) {
    if (!isExpected(error)) throw error;
    const code = error instanceof ConnectionError ? ExitCode.UNAVAILABLE : ExitCode.ERROR_REPLY;
    return fail(errorMessage(error), code);
  }
}

/** Prints a message to standard error, and returns `code`. */
export function fail(message: string, code: ExitCode): ExitCode {
  process.stderr.write(`${message}\n`);
  return code;
}

export function columns(): number {
  return Math.min(process.stdout.columns || COLUMNS_WITHOUT_TERMINAL, MAX_COLUMNS);
}

export function paint(): Paint {
  return painter(wantsColor(process.stdout, process.env));
}
