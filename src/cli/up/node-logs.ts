/** Handles the logs of the nodes of `nuthatch up`. They are written to disk, and warnings are also printed. */
import { closeSync, fstatSync, openSync, renameSync, writeSync } from 'node:fs';
import { join } from 'node:path';

const MAX_BYTES = 4 * 1024 * 1024;

/**
 * Appends lines to the file `log`, and renames it to `log.old` when it reaches its maximum size. Lines are written
 * synchronously. Write errors, such as a full disk, are ignored.
 */
export class LogFile {
  readonly #path: string;
  readonly #maxBytes: number;
  #file: number | undefined;
  #bytes = 0;

  constructor(folder: string, maxBytes = MAX_BYTES) {
    this.#path = join(folder, 'log');
    this.#maxBytes = maxBytes;
  }

  write(line: string): void {
    try {
      if (this.#file === undefined) {
        this.#file = openSync(this.#path, 'a');
        this.#bytes = fstatSync(this.#file).size;
      }
      this.#bytes += writeSync(this.#file, `${line}\n`);
      if (this.#bytes < this.#maxBytes) return;
      this.close();
      renameSync(this.#path, `${this.#path}.old`);
    } catch {}
  }

  close(): void {
    if (this.#file !== undefined) closeSync(this.#file);
    this.#file = undefined;
  }
}

/** Formats a log line for the terminal. Returns undefined for JSON lines that are neither warnings nor errors. */
export function shownLogLine(name: string, line: string): string | undefined {
  let entry: Record<string, unknown>;
  try {
    entry = Object(JSON.parse(line)) as Record<string, unknown>;
  } catch {
    return `${name}  ${plain(line)}`;
  }
  const { level, message, time, pid, error, ...facts } = entry;
  if (level !== 'warn' && level !== 'error') return undefined;
  const why =
    error === undefined ? '' : `: ${String(Object(error)['stack'] ?? Object(error)['message'] ?? error)}`;
  const more = Object.keys(facts).length === 0 ? '' : ` ${JSON.stringify(facts)}`;
  return `${name}  ${level}: ${plain(`${String(message).replaceAll('\n', ' ')}${why}${more}`)}`;
}

/** Replaces all control characters except line breaks with spaces. */
function plain(text: string): string {
  return text.replace(/[\u0000-\u0009\u000b-\u001f\u007f-\u009f]+/g, ' ');
}
