/** Emits process warnings about mistakes that would otherwise go unnoticed. Each kind is emitted once per process. */
import { printable } from './errors.js';

/** Limits the size of the `warned` set. Once this many kinds have been emitted, further warnings are dropped. */
const MAX_KINDS = 256;
const TYPE = 'NuthatchWarning';
const warned = new Set<string>();

export interface Warning {
  /** The warning's code, without the prefix `NUTHATCH_`. */
  readonly code: string;
  /** Distinguishes different warnings that have the same code. Each combination of code and kind is emitted once. */
  readonly kind?: string;
  readonly message: string;
  readonly detail?: string;
}

export function warnOnce(warning: Warning): void {
  if (!isFirstOfKind(warning)) return;
  const { code, message, detail } = warning;
  const options = { type: TYPE, code: `NUTHATCH_${code}` };
  process.emitWarning(printable(message), detail === undefined ? options : { ...options, detail });
}

/** Works like `warnOnce` during the `exit` event, where `process.emitWarning` would wait for a tick that never comes. */
export function warnOnExit(warning: Pick<Warning, 'code' | 'message'>): void {
  if (!isFirstOfKind(warning)) return;
  const { code, message } = warning;
  process.emit('warning', Object.assign(new Error(message), { name: TYPE, code: `NUTHATCH_${code}` }));
}

/** Allows every warning to be emitted again. The test files that share a process call this, so that their order does not matter. */
export function forgetWarnings(): void {
  warned.clear();
}

function isFirstOfKind({ code, kind = '' }: Warning): boolean {
  const id = `${code} ${kind}`;
  if (warned.has(id) || warned.size >= MAX_KINDS) return false;
  warned.add(id);
  return true;
}
