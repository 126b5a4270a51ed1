/** Handles the logs of the nodes of `nuthatch up`. They are written to disk, and warnings are also printed. */
import { open, rename } from 'node:fs/promises';
import { join } from 'node:path';
import { FileWriter } from '../terminal/file-writer.js';
import { LineWriter } from '../terminal/line-writer.js';
import { BoundedWriter } from '../terminal/output.js';

const MAX_BYTES = 4 * 1024 * 1024;

/** Returns a writer that appends to the file `log`, and renames it to `log.old` when it reaches its maximum size. */
export function logFile(folder: string, maxBytes = MAX_BYTES): LineWriter {
  const path = join(folder, 'log');
  const append = async (bytes: Buffer): Promise<number> => {
    const file = await open(path, 'a');
    let [count, size] = [0, 0];
    try {
      count = (await file.write(bytes)).bytesWritten;
      size = (await file.stat()).size;
    } finally {
      await file.close();
    }
    if (size >= maxBytes) await rename(path, `${path}.old`).catch(() => {});
    return count;
  };
  return new LineWriter(
    new BoundedWriter(new FileWriter(append)),
    (message) => `${JSON.stringify({ level: 'error', time: new Date(), pid: process.pid, message })}\n`,
  );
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
