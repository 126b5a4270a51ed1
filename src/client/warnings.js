/** Emits process warnings about mistakes that would otherwise go unnoticed. Each kind is emitted once per process. */
import { printable } from './errors.js';
/** Limits the size of the `warned` set. Once this many kinds have been emitted, further warnings are dropped. */
const MAX_KINDS = 256;
const warned = new Set();
export function warnOnce({ code, kind = '', message, detail }) {
    const id = `${code} ${kind}`;
    if (warned.has(id) || warned.size >= MAX_KINDS)
        return;
    warned.add(id);
    const options = { type: 'NuthatchWarning', code: `NUTHATCH_${code}` };
    process.emitWarning(printable(message), detail === undefined ? options : { ...options, detail });
}
//# sourceMappingURL=warnings.js.map