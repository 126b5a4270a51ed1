/** Watches the application processes (see worker.ts). */
import { type Worker, WorkerHost } from '../harness/worker-host.js';
import type { Journal } from './journal.js';
import type { Judge } from './judge.js';
import type { Message, Method, Order, Status, WorkerSettings } from './worker.js';

export const WORKING_SET_HITS = 'Near hits of keys that are not hot';

const PROCESSES = 4;
const LONG_LIVED_PROCESSES = 2;
/** A call that misses its deadline can leave a load lease behind for 3 s, or make its process avoid the node for a while. */
const DELAY_EFFECT = { beforeMs: 1_000, afterMs: 4_000 };

interface AppWorker extends Worker {
  /** A long-lived process may be frozen, but is never killed. */
  readonly isLongLived: boolean;
  /** The callbacks of the orders in flight, by their numbers. */
  readonly orders: Map<number, (acknowledgedMs: number | undefined) => void>;
  status?: Status;
}

export class Application extends WorkerHost<AppWorker, WorkerSettings, Message> {
  readonly #settings: Omit<WorkerSettings, 'name'>;
  readonly #judge: Judge;
  readonly #journal: Journal;
  #orders = 0;

  constructor(settings: Omit<WorkerSettings, 'name'>, judge: Judge, journal: Journal) {
    super(new URL('./worker.js', import.meta.url), settings.seed);
    this.#settings = settings;
    this.#judge = judge;
    this.#journal = journal;
  }

  /** The processes that have started up and are not frozen. */
  get awake(): AppWorker[] {
    return this.workers.filter(({ isFrozen, status }) => !isFrozen && status !== undefined);
  }

  withRole(role: Status['postgres']['role']): AppWorker[] {
    return this.awake.filter(({ status }) => status?.postgres.role === role);
  }

  startMissing(): void {
    while (this.workers.length < PROCESSES) {
      const isLongLived = this.started.length < LONG_LIVED_PROCESSES;
      this.start(this.#settings, { isLongLived, orders: new Map() }, [process.execPath, '--expose-gc']);
    }
  }

  /** Makes the next process call a method. Resolves to the time of its success, or to undefined if it fails or the process dies. */
  async order(method: Method, id: number): Promise<number | undefined> {
    const { awake } = this;
    if (awake.length === 0) return undefined;
    const number = this.#orders++;
    const { child, orders } = awake[number % awake.length];
    child.send({ number, method, id } satisfies Order, () => {});
    return new Promise((resolve) => orders.set(number, resolve));
  }

  protected override setFrozen(worker: AppWorker, isFrozen: boolean): void {
    super.setFrozen(worker, isFrozen);
    this.#journal.note(`${worker.name} is ${isFrozen ? 'frozen' : 'running again'}.`);
  }

  protected onExit({ orders }: AppWorker, text: string, isUnexpected: boolean): void {
    for (const resolve of orders.values()) resolve(undefined);
    if (isUnexpected) this.#journal.fail('unexpected exit', () => text);
    else this.#journal.note(text);
  }

  protected onMessage(worker: AppWorker, message: Message): void {
    switch (message.kind) {
      case 'events':
        for (const event of message.events) this.#judge.add(event);
        break;
      case 'status':
        this.#update(worker, message.status);
        break;
      case 'reply':
        worker.orders.get(message.number)?.(message.acknowledgedMs);
        worker.orders.delete(message.number);
        break;
      case 'log':
        this.#journal.note(`${worker.name}: ${message.text}`);
        break;
      case 'failure':
        this.#journal.fail('unexpected error', () => `${worker.name}, ${message.text}`);
    }
  }

  #update(worker: AppWorker, status: Status): void {
    const previous = worker.status ?? { atMs: status.atMs, delays: 0, increments: 0, workingSetHits: 0 };
    worker.status = status;
    this.#journal.count('Increments', status.increments - previous.increments);
    this.#journal.count(WORKING_SET_HITS, status.workingSetHits - previous.workingSetHits);
    if (status.delays === previous.delays) return;
    const { beforeMs, afterMs } = DELAY_EFFECT;
    this.#judge.addDisturbance({
      kind: 'delay',
      startMs: previous.atMs - beforeMs,
      endMs: status.atMs + afterMs,
    });
  }
}
