/**
 * Measures one client library: stores every entry, warms up, then reads for the given time.
 *
 *   one caller     reads one key after the other, and yields to the event loop every 8,192 reads, so that timers, pushes
 *                  and heartbeats run
 *   many callers   all do the same; the replies of the server drive the event loop
 *
 * A read that misses or loads ends the bench, since only hits are measured. Keys are created once, before the reads.
 */
import { setImmediate as turn } from 'node:timers/promises';
import { answerAsChild } from '../processes.js';
import { makeReader, type Reader } from './contenders.js';
import type { Answer, Question } from './scenarios.js';

const VALUE_BYTES = 1024;
const READS_PER_TURN = 8_192;
const WARM_UP_SECONDS = 1;
/** Maximum number of concurrent stores. */
const STORES_AT_ONCE = 50;

async function measure(question: Question): Promise<Answer> {
  const { entries, seconds, callers } = question;
  const keys = Array.from({ length: entries }, (_, rank) => `user:${rank}`);
  const values = new Map(keys.map((key, rank) => [key, record(rank)]));
  let loads = 0;
  const reader = await makeReader(question, (key) => {
    loads++;
    return values.get(key);
  });
  for (let at = 0; at < keys.length; at += STORES_AT_ONCE) {
    await Promise.all(keys.slice(at, at + STORES_AT_ONCE).map((key) => reader.store(key)));
  }
  // The second pass only hits, so stores that run in the background have finished.
  for (const key of keys) await reader.read(key);
  loads = 0;
  await read(reader, keys, callers, WARM_UP_SECONDS);
  const answer = await read(reader, keys, callers, seconds);
  if (loads > 0) throw new Error(`${question.contender} loaded ${loads} times while hits were measured`);
  await reader.close();
  return answer;
}

async function read(reader: Reader, keys: string[], callers: number, seconds: number): Promise<Answer> {
  const cpuBefore = process.cpuUsage();
  const startMs = performance.now();
  const work = new Work(reader, keys, seconds * 1000);
  if (callers === 1) await work.alone();
  else await Promise.all(Array.from({ length: callers }, () => work.amongOthers()));
  const tookMs = performance.now() - startMs;
  const { user, system } = process.cpuUsage(cpuBefore);
  return { perSecond: (work.done * 1000) / tookMs, cpuUsPerOperation: (user + system) / work.done };
}

class Work {
  done = 0;
  readonly #reader: Reader;
  readonly #keys: string[];
  #at = 0;
  #isOver = false;

  constructor(reader: Reader, keys: string[], ms: number) {
    this.#reader = reader;
    this.#keys = keys;
    setTimeout(() => {
      this.#isOver = true;
    }, ms);
  }

  async alone(): Promise<void> {
    const reader = this.#reader;
    const keys = this.#keys;
    let at = 0;
    while (!this.#isOver) {
      for (let i = 0; i < READS_PER_TURN; i++) {
        const value = await reader.read(keys[at] as string);
        if (value === undefined || value === null) throw nothingAt(keys[at]);
        if (++at === keys.length) at = 0;
      }
      this.done += READS_PER_TURN;
      await turn();
    }
  }

  async amongOthers(): Promise<void> {
    while (!this.#isOver) {
      const key = this.#keys[this.#at] as string;
      if (++this.#at === this.#keys.length) this.#at = 0;
      const value = await this.#reader.read(key);
      if (value === undefined || value === null) throw nothingAt(key);
      this.done++;
    }
  }
}

/** Returns the record of a user, whose JSON has VALUE_BYTES. */
function record(rank: number): unknown {
  const user = {
    id: rank,
    name: `User ${rank}`,
    email: `user${rank}@example.org`,
    createdAt: '2026-11-25T08:00:00.000Z',
    isActive: true,
    roles: ['reader', 'writer', 'reviewer'],
    address: { street: `${rank} Main Street`, city: 'Springfield', zip: '12345', country: 'US' },
    settings: { theme: 'dark', language: 'en', perPage: 50, mail: { news: false, mentions: true } },
    about: '',
  };
  user.about = 'about me '.repeat(VALUE_BYTES).slice(0, VALUE_BYTES - JSON.stringify(user).length);
  return user;
}

function nothingAt(key: string | undefined): Error {
  return new Error(`nothing stands under '${key}'`);
}

answerAsChild(import.meta.url, measure);
