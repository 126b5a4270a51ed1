/** A client of the application that does what a test says. */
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
  /** Those that `answer` has left waiting. */
  readonly waiting: FakeCommand[] = [];
  readonly #answer: (command: FakeCommand) => unknown;

  /** `answer` returns undefined for commands that have to wait. */
  constructor(answer: (command: FakeCommand) => unknown, isCluster = false, keyPrefix = '') {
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
