/** A client without a socket: the node executes its requests at once. */
import { Socket } from 'node:net';
import { Block } from '../../base/index.js';
import type { NodeRuntime } from '../node-runtime.js';
import { encode } from '../test-client.testkit.js';
import type { CommandSession } from './command-node.js';

export function encodeAll(...commands: readonly (readonly string[])[]): string {
  return commands.map(encode).join('');
}

export class DirectClient {
  readonly session: CommandSession;
  /** Whether the network takes more replies. */
  takes = true;
  readonly #node: NodeRuntime;
  readonly #writes: string[] = [];

  constructor(node: NodeRuntime) {
    this.#node = node;
    const write = (bytes: Uint8Array): boolean => {
      this.#writes.push(Buffer.from(bytes).toString('latin1'));
      return this.takes;
    };
    this.session = node.sessions.open(new Socket(), { write, onSent: () => {} });
  }

  /** Sends encoded requests, split at these positions, each part in a turn of its own. Returns the replies. */
  send(requests: string, cuts: readonly number[] = []): string {
    this.takeWrites();
    let from = 0;
    for (const to of [...cuts, requests.length]) {
      const part = requests.slice(from, Math.max(from, to));
      this.arrive(part);
      this.#node.flush();
      from += part.length;
    }
    return this.takeWrites().join('');
  }

  /** The node reads these bytes, and its turn goes on. */
  arrive(text: string): void {
    this.#node.intake.receive(this.session, Block.of(text), text.length);
  }

  /** What the node has written since the last call. */
  takeWrites(): string[] {
    return this.#writes.splice(0);
  }
}
