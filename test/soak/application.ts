/** Starts, signals and watches the application processes (see worker.ts). */
import { type ChildProcess, fork } from 'node:child_process';
import { once } from 'node:events';
import type { Journal } from './journal.js';
import type { Judge } from './judge.js';
import type { Message, Method, Order, Status, WorkerSettings } from './worker.js';

export const WORKING_SET_HITS = 'Near hits of keys that are not hot';

const PROCESSES = 4;
const LONG_LIVED_PROCESSES = 2;
/** A call that misses its deadline can leave a load lease behind for 3 s, or make its process avoid the node for a while. */
const DELAY_EFFECT = { beforeMs: 1_000, afterMs: 4_000 };

export interface Worker {
  readonly name: string;
  /** A long-lived process may be frozen, but is never killed. */
  readonly isLongLived: boolean;
  readonly child: ChildProcess;
  /** The callbacks of the orders in flight, by their numbers. */
  readonly orders: Map<number, (acknowledgedMs: number | undefined) => void>;
  isFrozen: boolean;
  status: Status | undefined;
}

export class Application {
  readonly #workers = new Set<Worker>();
  readonly #settings: Omit<WorkerSettings, 'name'>;
  readonly #judge: Judge;
  readonly #journal: Journal;
  #started = 0;
  #orders = 0;

  constructor(settings: Omit<WorkerSettings, 'name'>, judge: Judge, journal: Journal) {
    this.#settings = settings;
    this.#judge = judge;
    this.#journal = journal;
    // A frozen process would not notice that its parent has exited.
    process.once('exit', () => void this.kill(this.workers));
  }

  get workers(): Worker[] {
    return [...this.#workers];
  }

  /** The processes that have started up and are not frozen. */
  get awake(): Worker[] {
    return this.workers.filter(({ isFrozen, status }) => !isFrozen && status !== undefined);
  }

  withRole(role: Status['postgres']['role']): Worker[] {
    return this.awake.filter(({ status }) => status?.postgres.role === role);
  }

  startMissing(): void {
    while (this.#workers.size < PROCESSES) this.#start();
  }

  async kill(workers: readonly Worker[]): Promise<void> {
    const running = workers.filter((worker) => this.#workers.delete(worker));
    for (const { child } of running) child.kill('SIGKILL');
    await Promise.all(running.map(({ child }) => once(child, 'exit')));
  }

  async whileFrozen(workers: readonly Worker[], work: () => Promise<void>): Promise<void> {
    const setFrozen = (isFrozen: boolean): void => {
      for (const worker of workers) {
        worker.isFrozen = isFrozen;
        worker.child.kill(isFrozen ? 'SIGSTOP' : 'SIGCONT');
        this.#journal.note(`${worker.name} is ${isFrozen ? 'frozen' : 'running again'}.`);
      }
    };
    setFrozen(true);
    await work().finally(() => setFrozen(false));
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

  #start(): void {
    const number = ++this.#started;
    const name = `process ${number}`;
    const settings: WorkerSettings = { ...this.#settings, name, seed: this.#settings.seed * 1_000 + number };
    const child = fork(new URL('./worker.js', import.meta.url), [JSON.stringify(settings)], {
      execArgv: ['--expose-gc'],
    });
    const isLongLived = number <= LONG_LIVED_PROCESSES;
    const worker: Worker = {
      name,
      isLongLived,
      child,
      orders: new Map(),
      isFrozen: false,
      status: undefined,
    };
    this.#workers.add(worker);
    child.on('message', (message: Message) => this.#receive(worker, message));
    child.on('exit', (code, signal) => {
      const text = `${name} has exited with ${signal ?? code}.`;
      for (const resolve of worker.orders.values()) resolve(undefined);
      // A terminal sends Ctrl-C to the children too.
      if (this.#workers.delete(worker) && signal !== 'SIGINT')
        this.#journal.fail('unexpected exit', () => text);
      else this.#journal.note(text);
    });
  }

  #receive(worker: Worker, message: Message): void {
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

  #update(worker: Worker, status: Status): void {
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
