/**
 * Runs the nodes of `nuthatch up`, and keeps track of which nodes the cluster consists of. It prints their warnings,
 * and writes their logs to disk if the cluster is kept.
 */
import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { shownValue } from '../../admin/text/safe-text.js';
import { makeFolder } from '../../server/index.js';
import { ExitCode } from '../exit-codes.js';
import { reasonOf } from '../settings/file-problem.js';
import { StartError } from '../start/start-error.js';
import { LAST_PORT, takenPort } from '../supervisor/ports.js';
import { type NodePlan, Supervisor } from '../supervisor/supervisor.js';
import { LineWriter } from '../terminal/line-writer.js';
import type { Screen } from '../terminal/screen.js';
import { logFile, shownLogLine } from './node-logs.js';
import { nodeNumbers, nodePlans, UP_HOST, type UpOptions } from './up-options.js';
import type { ResizedNodes } from './up-resizer.js';
import { type UpShape, writeShape } from './up-shape.js';

/** How long the nodes get to shut down. By default, a node drains its clients for up to 5 s. */
const GRACE_MS = 8000;

export interface UpNodesOptions
  extends Pick<UpOptions, 'data' | 'password' | 'httpPort' | 'tlsArgs' | 'rest'> {
  /** The directory that contains the directories of the nodes. It is either `data` or a temporary one. */
  readonly folder: string;
  /** The value of `--max-memory` for each node. */
  readonly maxMemory: string;
  readonly maxNodes: number;
  readonly screen: Screen;
}

export class UpNodes implements ResizedNodes {
  readonly #options: UpNodesOptions;
  readonly #supervisor: Supervisor;
  readonly #logs = new Map<number, LineWriter>();
  #shape: UpShape;
  #isClosing = false;

  constructor(shape: UpShape, options: UpNodesOptions) {
    this.#shape = shape;
    this.#options = options;
    const printed = new LineWriter(
      { write: (text, written) => options.screen.print(text, written) },
      (message) => `${message}\n`,
    );
    const show = (port: number, line: string | undefined): void => {
      if (line !== undefined && !this.#isClosing)
        printed.write(`${line}\n`, () => this.#supervisor.countDroppedLine(port));
    };
    const logged = ({ name, port }: NodePlan, line: string): void => {
      this.#logs.get(port)?.write(`${line}\n`, () => this.#supervisor.countDroppedLine(port));
      show(port, shownLogLine(name, line));
    };
    this.#supervisor = new Supervisor({
      graceMs: GRACE_MS,
      logged,
      complained: logged,
      reported: ({ name, port }, text) => show(port, `${name}  ${text}`),
    });
  }

  /** The client ports of the nodes, in ascending order. */
  get ports(): readonly number[] {
    return nodeNumbers(this.#shape).map((number) => this.#portOf(number));
  }

  get pids(): ReadonlyMap<number, number> {
    return this.#supervisor.pids;
  }

  start(): Promise<void> {
    return this.#start(this.ports);
  }

  async add(count: number): Promise<number[]> {
    const before = this.ports;
    const { maxNodes } = this.#options;
    if (before.length + count > maxNodes)
      throw new StartError(
        `This machine has enough cores and memory for only ${maxNodes} nodes.`,
        ExitCode.UNAVAILABLE,
      );
    const added = await this.#freePorts(count);
    try {
      this.#setPorts([...before, ...added]);
      await this.#start(added);
    } catch (error) {
      await this.#supervisor.stop(added);
      this.#setPorts(before);
      throw error;
    }
    return added;
  }

  async remove(port: number, forget: () => Promise<void>): Promise<void> {
    await this.#supervisor.stop([port]);
    this.#logs.delete(port);
    try {
      await forget();
    } catch (error) {
      await this.#start([port]);
      throw error;
    }
    this.#setPorts(this.ports.filter((other) => other !== port));
    this.#onDisk(() => rmSync(this.#folderOf(this.#numberOf(port)), { recursive: true, force: true }));
  }

  close(): Promise<void> {
    this.#isClosing = true;
    return this.#supervisor.close();
  }

  reload(): void {
    this.#supervisor.reread();
  }

  kill(): void {
    this.#supervisor.kill();
  }

  async #start(ports: readonly number[]): Promise<void> {
    const { data, password, httpPort, tlsArgs, rest, maxMemory } = this.#options;
    const folderOf = (number: number): string => this.#folderOf(number);
    const plans = nodePlans(
      this.#shape,
      [...tlsArgs, ...rest],
      maxMemory,
      folderOf,
      data !== undefined,
      httpPort,
    ).filter(({ port }) => ports.includes(port));
    for (const { port, logFolder } of plans) {
      this.#onDisk(() => makeFolder(folderOf(this.#numberOf(port))));
      if (logFolder !== undefined) this.#logs.set(port, logFile(logFolder));
    }
    const variables = { ...process.env, NUTHATCH_PASSWORD: password, NUTHATCH_PASSWORD_FILE: '' };
    await this.#supervisor.start(
      plans.map((plan) => ({ ...plan, program: process.argv[1] ?? '', variables })),
    );
  }

  /** Returns the lowest ports that neither this cluster nor another program uses. */
  async #freePorts(count: number): Promise<number[]> {
    const used = this.ports;
    const free: number[] = [];
    for (let port = this.#shape.port; free.length < count; port++) {
      if (port > LAST_PORT)
        throw new StartError(`There are not enough free ports up to ${LAST_PORT}.`, ExitCode.UNAVAILABLE);
      if (!used.includes(port) && (await takenPort(UP_HOST, port, 1)) === undefined) free.push(port);
    }
    return free;
  }

  #setPorts(ports: readonly number[]): void {
    const { data } = this.#options;
    this.#shape = { ...this.#shape, nodes: ports.map((port) => this.#numberOf(port)).sort((a, b) => a - b) };
    if (data !== undefined) this.#onDisk(() => writeShape(data, this.#shape));
  }

  #onDisk(write: () => void): void {
    try {
      write();
    } catch (error) {
      throw new StartError(
        `--data ${shownValue(this.#options.folder)} cannot be used: ${reasonOf(error)}. Choose a directory that this user can write to and that has free space.`,
        ExitCode.UNAVAILABLE,
      );
    }
  }

  #folderOf(number: number): string {
    return join(this.#options.folder, `node${number}`);
  }

  #portOf(number: number): number {
    return this.#shape.port + number - 1;
  }

  #numberOf(port: number): number {
    return port - this.#shape.port + 1;
  }
}
