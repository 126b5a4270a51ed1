/**
 * Stores records that tools read without knowing the application. They are JSON whatever the serializer is. A call that fails only
 * rejects: it is not retried, counted or reported, and no other region hears of it.
 */
import { dataToString } from '../engines/index.js';
import type { Dispatcher } from './dispatch/key-order-dispatcher.js';
import type { ValueCodec } from './values/stored-value.js';

/** The methods take the full names of the keys. */
export class JsonRecords {
  readonly #dispatcher: Dispatcher;
  readonly #codec: ValueCodec;

  constructor(dispatcher: Dispatcher, codec: ValueCodec) {
    this.#dispatcher = dispatcher;
    this.#codec = codec;
  }

  /** Resolves to undefined if there is no such record, or it is not JSON. */
  async read(name: string): Promise<unknown> {
    const { isThere, value } = await this.#dispatcher.ask(name, 'look');
    if (!isThere) return undefined;
    try {
      return this.#codec.decodes ? JSON.parse(dataToString(value as string | Uint8Array)) : value;
    } catch {
      return undefined;
    }
  }

  async store(name: string, record: object, ttlMs: number): Promise<void> {
    const payload = { data: JSON.stringify(record), ttlMs, freshMs: ttlMs, loadMs: 1, isAbsent: false };
    await this.#dispatcher.change(name, {
      send: (engine, deadlineMs) => engine.put(name, payload, deadlineMs),
      valueBytes: Buffer.byteLength(payload.data),
    });
  }

  async remove(name: string): Promise<void> {
    await this.#dispatcher.change(name, { send: (engine, deadlineMs) => engine.remove(name, deadlineMs) });
  }
}
