/**
 * The machines of a page that describes a cluster. The machine 10.0.0.N is a supervisor that listens on 127.0.0.N,
 * and has a folder of its own. Two free ports replace 6379 and 6380. All commands get a password and a cluster secret
 * through their environment.
 *
 *     ```sh machines               each line that is not a comment starts the machine that its --host names
 *     ```console stop=10.0.0.4     before the block runs, the machine gets SIGTERM, and has exited
 *     ```console kill=10.0.0.4     the same with SIGKILL for all of its processes, as in a power failure
 */
import type { ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { freeClusterPorts } from '../harness/ports.js';
import { isServing } from '../harness/servers.js';

const WRITTEN_PORTS = [6379, 6380];
const START_MS = 60_000;

type Spawn = (command: string, folder: string) => { process: ChildProcess; output: () => string };

export class Machines {
  /** The port that stands for 6379. */
  readonly port: number;
  readonly variables = {
    NUTHATCH_PASSWORD: 'the password of the page',
    NUTHATCH_CLUSTER_SECRET: 'the cluster secret of the page',
  };
  readonly #folder: string;
  readonly #running = new Map<string, ChildProcess>();

  static async create(folder: string): Promise<Machines> {
    return new Machines(folder, await freeClusterPorts(WRITTEN_PORTS.length));
  }

  private constructor(folder: string, port: number) {
    this.#folder = folder;
    this.port = port;
  }

  /** Resolves when the first node of each machine replies. */
  async start(text: string, spawn: Spawn): Promise<void> {
    const commands = text.split('\n').filter((line) => /^[^#]/.test(line));
    await Promise.all(commands.map((command) => this.#startOne(command, spawn)));
  }

  /** Carries out the words `stop=HOST` and `kill=HOST` of a block. */
  async endAsTold(words: readonly string[]): Promise<void> {
    for (const word of words) {
      const [, how, host] = /^(stop|kill)=(.*)$/.exec(word) ?? [];
      if (host !== undefined) await this.#end(host, how === 'kill');
    }
  }

  async killAll(): Promise<void> {
    await Promise.all([...this.#running.keys()].map((host) => this.#end(host, true)));
  }

  withRealAddresses(text: string): string {
    return text
      .replace(/\b10\.0\.0\./g, '127.0.0.')
      .replace(/\b63(?:79|80)\b/g, (port) => String(this.port + WRITTEN_PORTS.indexOf(Number(port))));
  }

  withWrittenAddresses(text: string): string {
    return text
      .replace(/\b127\.0\.0\./g, '10.0.0.')
      .replace(/(?<=:)\d{5}\b/g, (port) => String(WRITTEN_PORTS[Number(port) - this.port] ?? port));
  }

  async #startOne(command: string, spawn: Spawn): Promise<void> {
    const host = /--host (10\.0\.0\.[1-9])\b/.exec(command)?.[1];
    if (host === undefined) throw new Error(`\`${command}\` needs a --host from 10.0.0.1 to 10.0.0.9.`);
    const folder = join(this.#folder, host);
    mkdirSync(folder, { recursive: true });
    const child = spawn(`exec ${command}`, folder);
    this.#running.set(host, child.process);
    const endMs = performance.now() + START_MS;
    while (!(await isServing(this.port, this.withRealAddresses(host)))) {
      if (child.process.exitCode !== null || performance.now() > endMs)
        throw new Error(`\`${command}\` serves nothing:\n${child.output()}`);
      await sleep(50);
    }
  }

  async #end(host: string, isKilled: boolean): Promise<void> {
    const child = this.#running.get(host);
    if (child?.pid === undefined) throw new Error(`the machine ${host} is not running.`);
    this.#running.delete(host);
    if (child.exitCode !== null || child.signalCode !== null) return;
    // The nodes have process groups of their own. The supervisor goes first, so that it does not see them exit.
    const nodes = readFileSync(`/proc/${child.pid}/task/${child.pid}/children`, 'utf8').match(/\d+/g) ?? [];
    child.kill(isKilled ? 'SIGKILL' : 'SIGTERM');
    if (isKilled) for (const pid of nodes) process.kill(Number(pid), 'SIGKILL');
    await once(child, 'exit');
  }
}
