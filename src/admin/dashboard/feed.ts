/** Keeps the current state of the page and the samples of its charts, and sends their changes as server-sent events. */
import type { Writable } from 'node:stream';
import {
  INITIAL_STATE,
  type Message,
  type PageState,
  type Sample,
  withSamples,
} from '../../dashboard/index.js';

export const MAX_VIEWERS = 50;
/** A viewer with more unsent bytes than this is disconnected. Its page reconnects and receives the whole state. */
const MAX_UNSENT_BYTES = 2 * 1024 * 1024;

export class Feed {
  #state = INITIAL_STATE;
  #samples: readonly Sample[] = [];
  /** Each part of the state as it was last sent, in JSON. */
  readonly #sent = new Map<string, string>();
  readonly #viewers = new Set<Writable>();

  get isFull(): boolean {
    return this.#viewers.size >= MAX_VIEWERS;
  }

  add(viewer: Writable): void {
    this.#viewers.add(viewer);
    viewer.on('close', () => this.#viewers.delete(viewer));
    viewer.write(eventOf(this.#state, this.#samples));
  }

  /** Sends a message even if nothing has changed, because a page takes silence for a lost connection. */
  publish(parts: Partial<PageState>, samples: readonly Sample[] = []): void {
    this.#state = { ...this.#state, ...parts };
    this.#samples = withSamples(this.#samples, samples);
    const changed: Record<string, unknown> = {};
    for (const [name, part] of Object.entries(parts)) {
      const json = JSON.stringify(part);
      if (json !== this.#sent.get(name)) changed[name] = part;
      this.#sent.set(name, json);
    }
    const event = eventOf(changed, samples);
    for (const viewer of this.#viewers) {
      if (viewer.writableLength > MAX_UNSENT_BYTES) viewer.destroy();
      else viewer.write(event);
    }
  }
}

function eventOf(parts: Partial<PageState>, samples: readonly Sample[]): string {
  const message: Message = { ...parts, samples, nowMs: Date.now() };
  return `data: ${JSON.stringify(message)}\n\n`;
}
