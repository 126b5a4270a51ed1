/** A fake of an application's Redis client, whose replies the test controls. */
import type { Argument } from '../../../connection/command-encoder.js';
import { type ClientAdapter, type SentCommand, serverErrorIn, textOf } from './client-adapter.js';

export interface FakeCommand {
  readonly args: readonly string[];
  readonly key: string | Uint8Array | undefined;
  isWithdrawn: boolean;
  resolve(reply: unknown): void;
  reject(error: Error): void;
}

export class FakeClient implements ClientAdapter {
  readonly library = 'fake';
  readonly isCluster: boolean;
  readonly keyPrefix: string;
  readonly events = undefined;
  isReady = true;
  /** The commands for which `answer` returned undefined. */
  readonly waiting: FakeCommand[] = [];
  readonly #answer: (command: FakeCommand) => unknown;

  /** @param answer Returns the reply to a command, or undefined to leave the command waiting. */
  constructor(answer: (command: FakeCommand) => unknown, { isCluster = false, keyPrefix = '' } = {}) {
    this.#answer = answer;
    this.isCluster = isCluster;
    this.keyPrefix = keyPrefix;
  }

  send(args: readonly Argument[], key: string | Uint8Array | undefined): SentCommand {
    let command: FakeCommand | undefined;
    const reply = new Promise<unknown>((resolve, reject) => {
      command = { args: args.map(String), key, isWithdrawn: false, resolve, reject };
      const answer = this.#answer(command);
      if (answer === undefined) this.waiting.push(command);
      else resolve(answer);
    });
    const withdraw = (): void => {
      if (command !== undefined) command.isWithdrawn = true;
    };
    return { reply, withdraw };
  }

  replyOf(error: unknown): string | undefined {
    return serverErrorIn(textOf(error));
  }
}
