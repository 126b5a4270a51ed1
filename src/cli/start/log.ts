/**
 * The log of a node. It writes either one JSON object per line, or human-readable lines.
 *
 * Importing pino takes a quarter of the startup time, so it is imported only after the node has begun to listen. Until
 * then, messages are queued in `#early`.
 *
 * JSON is written without blocking, so that a log reader that hangs cannot stall the node. Up to MAX_PENDING_BYTES are
 * buffered for the reader, and further lines are dropped.
 */
import { writeSync } from 'node:fs';
import { setTimeout as delay } from 'node:timers/promises';
import type { Log } from '../../server/index.js';
import { escaped, escapedJson } from '../terminal/safe-text.js';
import { Screen, wantsColor } from '../terminal/screen.js';

export const logLevels = ['debug', 'info', 'warn', 'error'] as const;
export type LogLevel = (typeof logLevels)[number];
type Facts = Readonly<Record<string, unknown>>;

export interface LogOptions {
  readonly level: LogLevel;
  readonly format: 'human' | 'json';
  readonly color: boolean;
  readonly screen: Screen;
}

/** The import of pino is delayed by this long, so that the first clients are served before it. */
const LOAD_DELAY_MS = 50;
const MAX_EARLY = 1000;
const MAX_PENDING_BYTES = 4 * 1024 * 1024;
/** How long the process waits at exit for the log reader to accept the remaining lines. */
const FLUSH_MS = 500;

interface Sink {
  readonly write: (level: LogLevel, message: string, facts: Facts) => void;
  /** Writes an entry that is already complete, with its level, time and process id. */
  readonly relay: (entry: Facts) => void;
  readonly setLevel: (level: LogLevel) => void;
  readonly flush: () => void;
}

/** Returns the options for a log on standard output. */
export function logOptions(settings: {
  readonly 'log-level': LogLevel;
  readonly 'log-format': LogOptions['format'] | 'auto';
}): LogOptions {
  const { 'log-level': level, 'log-format': given } = settings;
  const screen = new Screen(process.stdout);
  const format = given === 'auto' ? (screen.isTerminal ? 'human' : 'json') : given;
  return { level, format, color: wantsColor(process.stdout, process.env), screen };
}

export class NodeLog implements Log {
  readonly #options: LogOptions;
  #early: [level: LogLevel, message: string, facts: Facts][] = [];
  #sink: Sink | undefined;
  #level: LogLevel;

  constructor(options: LogOptions) {
    this.#options = options;
    this.#level = options.level;
  }

  get level(): LogLevel {
    return this.#level;
  }

  setLevel(level: LogLevel): void {
    this.#level = level;
    this.#sink?.setLevel(level);
  }

  readonly debug = (message: string, facts: Facts = {}): void => this.#write('debug', message, facts);
  readonly info = (message: string, facts: Facts = {}): void => this.#write('info', message, facts);
  readonly warn = (message: string, facts: Facts = {}): void => this.#write('warn', message, facts);
  readonly error = (message: string, facts: Facts = {}): void => this.#write('error', message, facts);

  /**
   * Writes a line from the JSON log of a supervised node, and adds the port of that node as `nodePort`. The node has
   * already applied its own log level. This method must not be called before `open` has resolved.
   */
  relay(nodePort: number, line: string): void {
    const entry = parsedEntry(line);
    if (entry === undefined) this.warn(line, { nodePort });
    else this.#sink?.relay({ ...entry, nodePort });
  }

  async open(): Promise<void> {
    await delay(LOAD_DELAY_MS);
    const sink =
      this.#options.format === 'json' ? await jsonSink(this.#level) : await humanSink(this.#options);
    sink.setLevel(this.#level);
    this.#sink = sink;
    for (const [level, message, facts] of this.#early) sink.write(level, message, facts);
    this.#early = [];
  }

  /** Writes all pending messages before the process exits, even if pino has not been imported yet. */
  flush(): void {
    this.#sink?.flush();
    const early = this.#early;
    this.#early = [];
    for (const [level, message, facts] of early) {
      const line = { level, time: new Date().toISOString(), pid: process.pid, ...plain(facts), message };
      if (this.#options.format === 'json') writeNow(`${JSON.stringify(line)}\n`);
      else
        this.#options.screen.print(
          `${level.toUpperCase()}: ${escaped(message)} ${escapedJson(JSON.stringify(plain(facts)))}\n`,
        );
    }
  }

  #write(level: LogLevel, message: string, facts: Facts): void {
    if (this.#sink !== undefined) this.#sink.write(level, message, facts);
    else if (logLevels.indexOf(level) >= logLevels.indexOf(this.#level) && this.#early.length < MAX_EARLY) {
      this.#early.push([level, message, facts]);
    }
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

function writeNow(line: string): void {
  try {
    writeSync(1, line);
  } catch {}
}

async function jsonSink(level: LogLevel): Promise<Sink> {
  const { destination } = await import('pino');
  let flushEndsMs = Number.POSITIVE_INFINITY;
  const output = destination({
    dest: 1,
    sync: false,
    maxLength: MAX_PENDING_BYTES,
    retryEAGAIN: () => performance.now() < flushEndsMs,
  });
  const flush = (): void => {
    flushEndsMs = performance.now() + FLUSH_MS;
    try {
      output.flushSync();
    } catch {
      // Otherwise pino would try again at exit, and throw.
      output.destroy();
    }
  };
  const relay = (entry: Facts): void => void output.write(`${JSON.stringify(entry)}\n`);
  return { ...(await pinoWriter(level, output)), relay, flush };
}

async function humanSink({ level, color, screen }: LogOptions): Promise<Sink> {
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
  const write = (line: string) => screen.print(pretty(line));
  const writer = await pinoWriter(level, { write });
  // Messages are escaped because they may quote what a client or another node has sent.
  return {
    ...writer,
    write: (at, message, facts) => writer.write(at, escaped(message), facts),
    relay: (entry) => write(JSON.stringify({ ...entry, message: escaped(String(entry['message'])) })),
    flush: () => {},
  };
}

async function pinoWriter(
  level: LogLevel,
  output: { write(line: string): void },
): Promise<Pick<Sink, 'write' | 'setLevel'>> {
  const { pino, stdSerializers, stdTimeFunctions } = await import('pino');
  const logger = pino(
    {
      level,
      base: { pid: process.pid },
      messageKey: 'message',
      timestamp: stdTimeFunctions.isoTime,
      formatters: { level: (label) => ({ level: label }) },
      serializers: { error: stdSerializers.err },
    },
    output,
  );
  return {
    write: (at, message, facts) => logger[at](facts, message),
    setLevel(next) {
      logger.level = next;
    },
  };
}

/** Replaces errors by their stack traces, because `JSON.stringify` turns an Error into `{}`. */
function plain(facts: Facts): Facts {
  const textOf = (value: unknown) => (value instanceof Error ? (value.stack ?? value.message) : value);
  return Object.fromEntries(Object.entries(facts).map(([name, value]) => [name, textOf(value)]));
}
