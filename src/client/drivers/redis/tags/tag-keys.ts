/** The commands about the key of a tag, at the server that has it. */
import type { Reply } from '../../../../resp/index.js';
import { utf8Text } from '../../../connection/string-decoders.js';
import { ClientError } from '../../../errors.js';
import type { InvalidationKind } from '../../../invalidate/retry-queue.pure.js';
import type { RedisDriverParts } from '../redis-driver-parts.js';
import type { ScriptCalls } from '../script-calls.js';
import { readTagState, type TagState } from './tag-format.js';
import { changeTagScript, openTagScript, readTagScript } from './tag-scripts.js';

export interface OpenedTag {
  readonly state: TagState;
  /** The server's time, in ms. */
  readonly nowMs: number;
}

/** Called in the order of the stream. `isReported`: the server reports the next change. */
export type SawTag = (state: TagState | undefined, isReported: boolean) => void;

export type TagCommands = Pick<TagKeys, 'read' | 'open' | 'change'>;

export class TagKeys {
  readonly #parts: RedisDriverParts;
  readonly #scripts: ScriptCalls;

  constructor(parts: RedisDriverParts, scripts: ScriptCalls) {
    this.#parts = parts;
    this.#scripts = scripts;
  }

  /** Resolves to undefined if the key is missing. */
  read(tag: string, deadlineMs: number, saw: SawTag): Promise<TagState | undefined> {
    const { caller, prepare, readsDirectly, reportsInOrder, announce } = this.#parts;
    let isAnnounced = false;
    const take = (reply: Reply<string>): TagState | undefined => {
      const state = this.#state(reply);
      saw(state, isAnnounced && reportsInOrder?.() === true);
      return state;
    };
    const options = { deadlineMs, decode: utf8Text, take };
    // A replica may lack the last changes.
    if (readsDirectly !== true) return this.#scripts.run(readTagScript, tag, [], options);
    prepare?.(tag);
    if (reportsInOrder?.() === true)
      announce?.(() => {
        isAnnounced = true;
      });
    return caller.call(['GET', tag], options);
  }

  /** `neededMs`: for how long at least; 0: for ever. A new tag gets this `generation`. */
  open(tag: string, generation: string, neededMs: number, deadlineMs: number): Promise<OpenedTag> {
    const take = (reply: Reply<string>): OpenedTag => {
      const [text = null, nowMs] = Array.isArray(reply) ? reply : [];
      const state = this.#state(text);
      if (state !== undefined && typeof nowMs === 'number') return { state, nowMs };
      throw new ClientError('PROTOCOL', 'the script for a tag was not answered with its state and the time');
    };
    const options = { deadlineMs, decode: utf8Text, take };
    return this.#scripts.run(openTagScript, tag, [generation, neededMs], options);
  }

  change(
    tag: string,
    generation: string,
    neededMs: number,
    kind: InvalidationKind,
    deadlineMs: number,
  ): Promise<TagState | undefined> {
    const options = { deadlineMs, decode: utf8Text, take: this.#state };
    return this.#scripts.run(changeTagScript, tag, [generation, neededMs, kind], options);
  }

  readonly #state = (reply: Reply<string>): TagState | undefined => {
    this.#parts.own?.answered();
    return typeof reply === 'string' ? readTagState(reply) : undefined;
  };
}
