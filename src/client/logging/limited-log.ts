/**
 * Writes messages to the application's logger, each as one line of limited length, and at a limited rate.
 *
 * Every message has a topic, such as the reachability of one node. The first LINES_PER_LEVEL messages of a topic and
 * level are written immediately. Further ones are counted, and the latest is written every INTERVAL_MS. The last line
 * of a topic therefore always ends up describing the current state. The limit is lifted after an interval in which
 * nothing was held back.
 */
import { printable, type Timer, type TimeSource } from '../../engines/index.js';
import type { CacheLogger } from './cache-logger.js';

const LINES_PER_LEVEL = 3;
const INTERVAL_MS = 60_000;
/** Beyond this number of active topics, all further topics share one limit. */
const MAX_TOPICS = 256;
const MAX_MESSAGE_LENGTH = 1_000;

export type LogLevel = 'info' | 'warn' | 'error';

interface Message {
  readonly level: LogLevel;
  /** Most messages of an outage are never written, so their text is created on demand. */
  readonly text: () => string;
}

interface Topic {
  readonly counts: Record<LogLevel, number>;
  /** The latest message, unless it has been written. */
  latest: Message | undefined;
  /** The number of messages that were replaced by a later one since the last line. */
  omitted: number;
  timer: Timer;
}

export class LimitedLog {
  readonly #logger: CacheLogger;
  readonly #time: TimeSource;
  readonly #topics = new Map<string, Topic>();

  constructor(logger: CacheLogger, time: TimeSource) {
    this.#logger = logger;
    this.#time = time;
  }

  add(topicName: string, level: LogLevel, text: () => string): void {
    const topic = this.#topics.get(topicName) ?? this.#open(this.#topics.size < MAX_TOPICS ? topicName : '');
    if (topic.latest !== undefined) topic.omitted++;
    topic.latest = { level, text };
    if (topic.counts[level]++ < LINES_PER_LEVEL) this.#writeLatest(topic);
  }

  /** Writes the messages that are being held back, and stops the timers. */
  flush(): void {
    const topics = [...this.#topics.values()];
    this.#topics.clear();
    for (const topic of topics) {
      topic.timer.cancel();
      this.#writeLatest(topic);
    }
  }

  #open(name: string): Topic {
    const onInterval = (): void => {
      if (topic.latest === undefined) this.#topics.delete(name);
      else topic.timer = this.#time.later(onInterval, INTERVAL_MS, false);
      this.#writeLatest(topic);
    };
    const topic: Topic = this.#topics.get(name) ?? {
      counts: { info: 0, warn: 0, error: 0 },
      latest: undefined,
      omitted: 0,
      timer: this.#time.later(onInterval, INTERVAL_MS, false),
    };
    this.#topics.set(name, topic);
    return topic;
  }

  #writeLatest(topic: Topic): void {
    const { latest, omitted } = topic;
    if (latest === undefined) return;
    topic.latest = undefined;
    topic.omitted = 0;
    const logger: Partial<Record<LogLevel | 'log', (line: string) => unknown>> = this.#logger;
    const note = omitted === 0 ? '' : ` (Similar messages omitted: ${omitted}.)`;
    // A failure of the logger is ignored, because it must not affect the cache and there is nowhere to report it.
    try {
      // The logger of NestJS calls its info level `log`.
      const method = logger[latest.level] ?? logger.log;
      const line = `[nuthatch] ${printable(shortened(latest.text(), MAX_MESSAGE_LENGTH))}${note}`;
      Promise.resolve(method?.call(logger, line)).catch(() => {});
    } catch {}
  }
}

export function shortened(text: string, maxLength: number): string {
  return text.length <= maxLength ? text : `${text.slice(0, maxLength).toWellFormed()}...`;
}
