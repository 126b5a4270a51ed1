/**
 * Executes the commands on keys in received bytes as batches, so that the CPU waits for their entries at the same time.
 *
 *   received bytes --> scan up to 32 requests --> load their entries together --> dispatch each --> scan ...
 *                          '--> stops at the first request that is unusual, has no key, or may take long
 *
 * No command of a batch selects, flushes or swaps a database, so the hashes of its keys stay valid.
 */
import type { Block } from '../../base/index.js';
import { MOST_SCANNED_ARGUMENTS, Request, type RequestTaker, scanRequest } from '../../resp/index.js';
import { MOST_LOADED } from '../../store/index.js';
import { Trait } from '../command-facts/command-traits.js';
import { FLUSH_BYTES } from '../connection/outbox.js';
import { Mode } from '../connection/session.js';
import type { Command } from './command.js';
import type { CommandSession } from './command-node.js';
import { dispatchKnown } from './dispatch.js';

/** After a client's requests have run for this long, the other clients get their turn. */
export const TURN_MS = 10;

export class Batch implements RequestTaker<CommandSession> {
  /** By the last `take`. */
  executed = 0;
  /** Of each scanned request. */
  readonly #requests = Array.from({ length: MOST_LOADED }, newRequest);
  readonly #commands: Command[] = [];
  readonly #ends = new Int32Array(MOST_LOADED);
  readonly #hashes = new Int32Array(MOST_LOADED);

  take(session: CommandSession, chunk: Block, at: number, end: number): number {
    // Before AUTH, requests have lower size limits, which only the reader checks.
    if ((session.modes & Mode.UNAUTHENTICATED) !== 0) return at;
    const count = this.#scan(session, chunk, at, end);
    if (count > 1) session.node.store.load(this.#hashes, count);
    // The output of a slow client cannot be sent, so it is not worth stopping for.
    const mostBytes = FLUSH_BYTES + (session.out.length < FLUSH_BYTES ? 0 : session.out.length);
    let i = 0;
    // A request can close its own session: its change is reported to other clients, which can exceed a memory limit.
    for (; i < count && session.holds === 0 && session.out.length < mostBytes; i++) {
      if (i > 0 && session.node.measuredMs >= TURN_MS) break;
      dispatchKnown(session, this.#commands[i], this.#requests[i]);
    }
    this.executed = i;
    return i === 0 ? at : this.#ends[i - 1];
  }

  #scan({ node, db }: CommandSession, chunk: Block, from: number, end: number): number {
    const { store, commands } = node;
    let count = 0;
    for (let at = from; count < MOST_LOADED && at < end; count++) {
      const request = this.#requests[count];
      at = scanRequest(chunk, at, end, request);
      if (at < 0) break;
      const { starts, lengths } = request;
      const command = commands.index.find(chunk, starts[0], lengths[0]);
      if (command === undefined || (command.flags & Trait.BATCHED) === 0 || !command.takes(request.count))
        break;
      request.keyHash = store.hashOf(db, chunk, starts[1], lengths[1]);
      this.#hashes[count] = request.keyHash;
      this.#commands[count] = command;
      this.#ends[count] = at;
    }
    return count;
  }
}

function newRequest(): Request {
  const request = new Request();
  request.grow(MOST_SCANNED_ARGUMENTS);
  return request;
}
