/** Process warnings about mistakes that would otherwise go unnoticed. Each kind is emitted once per process. */
import { printable } from './errors.js';

/** Bounds the memory of `warned`. */
const MAX_KINDS = 256;
const warned = new Set<string>();

export interface Warning {
  /** Without the prefix NUTHATCH_. */
  readonly code: string;
  /** Tells apart warnings with the same code that are each worth reading. */
  readonly kind?: string;
  readonly message: string;
  readonly detail?: string;
}

export function warnOnce({ code, kind = '', message, detail }: Warning): void {
  const id = `${code} ${kind}`;
  if (warned.has(id) || warned.size >= MAX_KINDS) return;
  warned.add(id);
  const options = { type: 'NuthatchWarning', code: `NUTHATCH_${code}` };
  process.emitWarning(printable(message), detail === undefined ? options : { ...options, detail });
}
