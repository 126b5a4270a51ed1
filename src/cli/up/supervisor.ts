/**
 * Runs the nodes of `nuthatch up`. A node that exits is restarted after a delay (see restart-policy.ts). `stop` asks
 * all nodes to shut down, and kills those that are still running after GRACE_MS.
 */
import { Random, readableSeconds } from '../../base/index.js';
import { LogFile, shownLogLine } from './node-logs.js';
import { type NodeEnd, NodeProcess } from './node-process.js';
import { RestartPolicy } from './restart-policy.js';

/** How long the nodes get to shut down. By default, a node drains its clients for up to 5 s. */
const GRACE_MS = 8000;
const MAX_COMPLAINTS = 20;

export interface NodePlan {
  /** The name of the node in messages, such as "node 3 (6381)". */
  readonly name: string;
  readonly args: readonly string[];
  /** The directory for the log file, or undefined if the log is not kept. */
  readonly logFolder: string | undefined;
}

export interface SupervisorOptions {
  readonly program: string;
  readonly variables: NodeJS.ProcessEnv;
  readonly print: (line: string) => void;
}

interface Supervised {
  readonly plan: NodePlan;
  readonly log: LogFile | undefined;
  readonly policy: RestartPolicy;
  process: NodeProcess | undefined;
  timer: NodeJS.Timeout | undefined;
  complaints: string[];
}

export class Supervisor {
  readonly #options: SupervisorOptions;
  readonly #nodes: readonly Supervised[];
  #isStopping = false;
  #isSettled = false;
  #onEnded: () => void = () => {};
  /** Called if a node exits before `settled` has been called. */
  onFailedStart: (name: string, end: NodeEnd, complaints: readonly string[]) => void = () => {};

  constructor(plans: readonly NodePlan[], options: SupervisorOptions) {
    this.#options = options;
    this.#nodes = plans.map((plan) => ({
      plan,
      log: plan.logFolder === undefined ? undefined : new LogFile(plan.logFolder),
      policy: new RestartPolicy(new Random(Math.floor(Math.random() * 2 ** 32))),
      process: undefined,
      timer: undefined,
      complaints: [],
    }));
  }

  start(): void {
    for (const node of this.#nodes) this.#start(node);
  }

  /** Marks the startup as complete. From now on, nodes that exit are restarted. */
  settled(): void {
    this.#isSettled = true;
  }

  /** The process ids in the order of the plans. An element is undefined while its node is not running. */
  get pids(): readonly (number | undefined)[] {
    return this.#nodes.map((node) => node.process?.pid);
  }

  async stop(): Promise<void> {
    this.#isStopping = true;
    for (const node of this.#nodes) {
      clearTimeout(node.timer);
      node.process?.end();
    }
    const timer = setTimeout(() => this.kill(), GRACE_MS);
    while (this.#nodes.some(({ process }) => process !== undefined))
      await new Promise<void>((resolve) => {
        this.#onEnded = resolve;
      });
    clearTimeout(timer);
    for (const { log } of this.#nodes) log?.close();
  }

  kill(): void {
    this.#isStopping = true;
    for (const node of this.#nodes) {
      clearTimeout(node.timer);
      node.process?.kill();
    }
  }

  #start(node: Supervised): void {
    const { plan, log, policy } = node;
    const { program, variables, print } = this.#options;
    node.complaints = [];
    policy.started(performance.now());
    node.process = new NodeProcess(program, plan.args, variables, {
      logged: (line) => {
        log?.write(line);
        const shown = this.#isStopping ? undefined : shownLogLine(plan.name, line);
        if (shown !== undefined) print(shown);
      },
      complained: (line) => {
        log?.write(line);
        node.complaints = [...node.complaints, line].slice(-MAX_COMPLAINTS);
        if (this.#isSettled && !this.#isStopping) print(`${plan.name}  ${line}`);
      },
      ended: (end) => this.#ended(node, end),
    });
  }

  #ended(node: Supervised, end: NodeEnd): void {
    node.process = undefined;
    this.#onEnded();
    if (this.#isStopping) return;
    const { name } = node.plan;
    if (!this.#isSettled) {
      this.onFailedStart(name, end, node.complaints);
      return;
    }
    const waitMs = node.policy.ended(performance.now());
    const how = end.signal ?? `code ${end.code}`;
    this.#options.print(`${name}  has exited (${how}) and will be restarted in ${readableSeconds(waitMs)}`);
    node.timer = setTimeout(() => this.#start(node), waitMs);
  }
}
