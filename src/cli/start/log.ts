/**
 * The log of a node or a supervisor. It writes either one JSON object per line, or human-readable lines. Lines that
 * cannot be written are dropped and counted (see terminal/output.ts).
 *
 * Importing pino would delay the startup, so it is imported only after the node has begun to listen. Until
 * then, messages are queued in `#early`.
 *
 * scripts/commonjs.mjs bundles pino and pino-pretty without the files of their worker threads, so transports do not work.
 */
import { setTimeout as delay } from 'node:timers/promises';
import { escaped, escapedJson } from '../../admin/text/safe-text.js';
import type { Log } from '../../server/index.js';
import { type LogLevel, logLevels } from '../settings/log-levels.js';
import { LineWriter } from '../terminal/line-writer.js';
import { standardOutput } from '../terminal/output.js';
import { Screen, wantsColor } from '../terminal/screen.js';

type Facts = Readonly<Record<string, unknown>>;

export interface LogOptions {
  readonly level: LogLevel;
  readonly format: 'human' | 'json';
  readonly color: boolean;
  readonly screen: Screen;
  /** Is called for each dropped line, with the port of the supervised node that the line was about. */
  readonly onDropped?: (nodePort: number | undefined) => void;
}

/** The import of pino is delayed by this long, so that the first clients are served before it. */
const LOAD_DELAY_MS = 50;
const MAX_EARLY = 1000;

interface Format {
  line(level: LogLevel, message: string, facts: Facts): string;
  /** Formats an entry that is already complete, with its level, time and process id. */
  relayed(entry: Facts): string;
}

/** Returns the options for a log on standard output. */
export function logOptions(settings: {
  readonly 'log-level': LogLevel;
  readonly 'log-format': LogOptions['format'] | 'auto';
}): LogOptions {
  const { 'log-level': level, 'log-format': given } = settings;
  const screen = new Screen(standardOutput());
  const format = given === 'auto' ? (screen.isTerminal ? 'human' : 'json') : given;
  return { level, format, color: wantsColor(process.stdout, process.env), screen };
}

export class NodeLog implements Log {
  readonly #options: LogOptions;
  readonly #lines: LineWriter;
  readonly #early: [level: LogLevel, message: string, facts: Facts][] = [];
  #format: Format | undefined;
  #level: LogLevel;

  constructor(options: LogOptions) {
    this.#options = options;
    this.#level = options.level;
    this.#lines = new LineWriter(
      { write: (text, written) => options.screen.print(text, written) },
      (message) => this.#line('error', message, {}),
    );
  }

  /** The server reads this for CONFIG GET loglevel. */
  get level(): LogLevel {
    return this.#level;
  }

  get droppedLines(): number {
    return this.#lines.dropped;
  }

  get lastDropMs(): number {
    return this.#lines.lastDropMs;
  }

  setLevel(level: LogLevel): void {
    this.#level = level;
  }

  readonly debug = (message: string, facts: Facts = {}): void => this.#log('debug', message, facts);
  readonly info = (message: string, facts: Facts = {}): void => this.#log('info', message, facts);
  readonly warn = (message: string, facts: Facts = {}): void => this.#log('warn', message, facts);
  readonly error = (message: string, facts: Facts = {}): void => this.#log('error', message, facts);

  /**
   * Writes a line from the JSON log of a supervised node, and adds the port of that node as `nodePort`. The node has
   * already applied its own log level. This method must not be called before `open` has resolved.
   */
  relay(nodePort: number, line: string): void {
    const entry = parsedEntry(line);
    if (entry === undefined) this.warn(line, { nodePort });
    else if (this.#format !== undefined)
      this.#write(this.#format.relayed({ ...entry, nodePort }), { nodePort });
  }

  async open(): Promise<void> {
    await delay(LOAD_DELAY_MS);
    const { format, color } = this.#options;
    this.#format = format === 'json' ? await jsonFormat() : await humanFormat(color);
    this.flush();
  }

  /** Writes the queued messages, even if pino has not been imported yet. Call it before the process exits. */
  flush(): void {
    for (const [level, message, facts] of this.#early.splice(0))
      this.#write(this.#line(level, message, facts), facts);
  }

  #log(level: LogLevel, message: string, facts: Facts): void {
    if (logLevels.indexOf(level) < logLevels.indexOf(this.#level)) return;
    if (this.#format !== undefined) this.#write(this.#format.line(level, message, facts), facts);
    else if (this.#early.length < MAX_EARLY) this.#early.push([level, message, facts]);
    else this.#lines.countDropped();
  }

  #write(line: string, { nodePort }: Facts): void {
    this.#lines.write(line, () => this.#options.onDropped?.(nodePort as number | undefined));
  }

  #line(level: LogLevel, message: string, facts: Facts): string {
    if (this.#format !== undefined) return this.#format.line(level, message, facts);
    if (this.#options.format === 'human')
      return `${level.toUpperCase()}: ${escaped(message)} ${escapedJson(JSON.stringify(plain(facts)))}\n`;
    const entry = { level, time: new Date().toISOString(), pid: process.pid, ...plain(facts), message };
    return `${JSON.stringify(entry)}\n`;
  }
}

/** Returns undefined if the line is not a log entry, for example because it was too long and has been cut off. */
function parsedEntry(line: string): Facts | undefined {
  try {
    const entry = Object(JSON.parse(line)) as Facts;
    return typeof entry['message'] === 'string' ? entry : undefined;
  } catch {
    return undefined;
  }
}

async function jsonFormat(): Promise<Format> {
  const { pino, stdSerializers, stdTimeFunctions } = await import('pino');
  let last = '';
  const logger = pino(
    {
      level: 'debug',
      base: { pid: process.pid },
      messageKey: 'message',
      timestamp: stdTimeFunctions.isoTime,
      formatters: { level: (label) => ({ level: label }) },
      serializers: { error: stdSerializers.err },
    },
    {
      write(line) {
        last = line;
      },
    },
  );
  return {
    line(level, message, facts) {
      logger[level](facts, message);
      return last;
    },
    relayed: (entry) => `${JSON.stringify(entry)}\n`,
  };
}

async function humanFormat(color: boolean): Promise<Format> {
  const { prettyFactory } = await import('pino-pretty');
  const pretty = prettyFactory({
    colorize: color,
    singleLine: true,
    messageKey: 'message',
    errorLikeObjectKeys: ['error'],
    translateTime: 'SYS:HH:MM:ss',
    ignore: 'pid,nodePort',
    messageFormat: ({ nodePort, message }) => `${nodePort === undefined ? '' : `[${nodePort}] `}${message}`,
  });
  const json = await jsonFormat();
  // Messages are escaped because they may quote what a client or another node has sent.
  return {
    line: (level, message, facts) => pretty(json.line(level, escaped(message), facts)),
    relayed: (entry) => pretty(json.relayed({ ...entry, message: escaped(String(entry['message'])) })),
  };
}

/** Replaces errors by their stack traces, because `JSON.stringify` turns an Error into `{}`. */
function plain(facts: Facts): Facts {
  const textOf = (value: unknown) => (value instanceof Error ? (value.stack ?? value.message) : value);
  return Object.fromEntries(Object.entries(facts).map(([name, value]) => [name, textOf(value)]));
}
