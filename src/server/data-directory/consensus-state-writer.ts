/**
 * Writes the consensus state to disk, one state at a time, and reports the result of each. While a write is in flight,
 * only the newest waiting state is kept, because it includes the promises of all earlier ones.
 */
import type { AgentState } from '../../cluster/index.js';
import type { Log } from '../config/options.js';

export interface StateDisk {
  write(state: AgentState): Promise<void>;
}

export interface WriterEvents {
  persisted(number: number): void;
  persistFailed(number: number): void;
}

export class ConsensusStateWriter {
  readonly #disk: StateDisk;
  readonly #log: Log;
  readonly #events: WriterEvents;
  #waiting: { readonly state: AgentState; readonly first: number; readonly last: number } | undefined;
  #running: Promise<void> | undefined;
  /** The message of the last error, or undefined if the last write succeeded. */
  #problem: string | undefined;

  constructor(disk: StateDisk, log: Log, events: WriterEvents) {
    this.#disk = disk;
    this.#log = log;
    this.#events = events;
  }

  get problem(): string | undefined {
    return this.#problem;
  }

  /** Queues a state. `number` must increase by one with each call. The result is always reported asynchronously. */
  persist(state: AgentState, number: number): void {
    this.#waiting = { state, first: this.#waiting?.first ?? number, last: number };
    this.#running ??= this.#run();
  }

  /** Resolves when no write is waiting or in flight. */
  async idle(): Promise<void> {
    await this.#running;
  }

  async #run(): Promise<void> {
    // Yielding first lets all states of the same step share one write.
    await Promise.resolve();
    while (this.#waiting !== undefined) {
      const { state, first, last } = this.#waiting;
      this.#waiting = undefined;
      const isKept = await this.#write(state);
      for (let number = first; number <= last; number++) {
        if (isKept) this.#events.persisted(number);
        else this.#events.persistFailed(number);
      }
    }
    this.#running = undefined;
  }

  async #write(state: AgentState): Promise<boolean> {
    try {
      await this.#disk.write(state);
    } catch (error) {
      if (!(error instanceof Error && 'code' in error)) throw error;
      if (this.#problem === undefined) {
        this.#log.error(
          `This node cannot save its votes: ${error.message}. It grants no votes and no write leases until its disk works again. Free some space, or check the disk.`,
        );
      }
      this.#problem = error.message;
      return false;
    }
    if (this.#problem !== undefined)
      this.#log.info('The disk works again, and the votes of this node have been saved.');
    this.#problem = undefined;
    return true;
  }
}
