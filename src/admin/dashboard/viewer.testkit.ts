/** Follows a dashboard's feed as its page does, and fakes the counters of nodes. */
import assert from 'node:assert/strict';
import { get } from 'node:http';
import { createInterface } from 'node:readline';
import { setTimeout as sleep } from 'node:timers/promises';
import { INITIAL_STATE, type Message, withSamples } from '../../dashboard/index.js';

const PATIENCE_MS = 60_000;

export type Viewed = Required<Message>;

export class Viewer {
  state: Viewed = { ...INITIAL_STATE, samples: [], nowMs: 0 };
  /** Every state so far, because some last only for a moment. */
  readonly #states: Viewed[] = [];
  readonly #request;

  constructor(url: string) {
    this.#request = get(`${url}events`, (response) => {
      createInterface(response)
        .on('error', () => {})
        .on('line', (line) => {
          if (!line.startsWith('data: ')) return;
          const message: Message = JSON.parse(line.slice('data: '.length));
          this.state = {
            ...this.state,
            ...message,
            samples: withSamples(this.state.samples, message.samples),
          };
          this.#states.push(this.state);
        });
    }).on('error', () => {});
  }

  /** Resolves with the first state from now on that meets the condition. */
  async until(isMet: (state: Viewed) => unknown): Promise<Viewed> {
    this.#states.splice(0, Number.POSITIVE_INFINITY, this.state);
    for (const endMs = performance.now() + PATIENCE_MS; performance.now() < endMs; await sleep(10)) {
      const state = this.#states.splice(0).find(isMet);
      if (state !== undefined) return state;
    }
    const { health, events } = this.state;
    return assert.fail(`The dashboard never met ${isMet}: ${JSON.stringify({ health, events })}`);
  }

  /** Resolves when the timeline contains a sentence that matches. */
  untilEvent(pattern: RegExp): Promise<Viewed> {
    return this.until(({ events }) => events.some(({ text }) => pattern.test(text)));
  }

  close(): void {
    this.#request.destroy();
  }
}

/** Answers the dashboard's commands for a node of a FakeCluster. The node gets `rate` reads per second. */
export function fakeCounters(words: readonly string[], rate: number, moreFields: object = {}): string {
  const reads = Math.round(rate * process.uptime());
  if (words[0] === 'HOTKEYS') return '*0';
  if (words[0] === 'LATENCY')
    return `*2\r\n$3\r\nget\r\n*2\r\n$14\r\nhistogram_usec\r\n*2\r\n:4\r\n:${reads}`;
  const fields = {
    nuthatch_version: '0.1.0',
    cmdstat_get: `calls=${reads}`,
    keyspace_hits: Math.round(0.95 * reads),
    keyspace_misses: Math.round(0.05 * reads),
    used_memory: rate * 2 ** 17,
    maxmemory: 2 ** 32,
    db0: `keys=${100 * rate}`,
    ...moreFields,
  };
  const info = Object.entries(fields)
    .map(([name, value]) => `${name}:${value}\r\n`)
    .join('');
  return `$${info.length}\r\n${info}`;
}
