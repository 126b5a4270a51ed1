/**
 * Runs the containers of the files in examples/deployment as processes of this checkout. Their commands and variables
 * stay as the files have them, except for what a container runtime would provide:
 *
 *   the name of a container   a loopback address of its own, to which 0.0.0.0 and :: are narrowed too
 *   a port                    the same port plus 20,000
 *   a mounted directory       a temporary directory
 */
import assert from 'node:assert/strict';
import { type ChildProcess, spawn } from 'node:child_process';
import { randomInt } from 'node:crypto';
import { once } from 'node:events';
import { mkdirSync, mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';

const PORT_SHIFT = 20_000;
export const CLIENT_PORT = 6379 + PORT_SHIFT;

export function checkoutPath(path: string): string {
  return fileURLToPath(new URL(`../../../${path}`, import.meta.url));
}

export function example(path: string): string {
  return readFileSync(checkoutPath(`examples/${path}`), 'utf8');
}

const dockerfile = example('deployment/Dockerfile');
const imageCommand: string[] = JSON.parse(/^CMD (.*)/m.exec(dockerfile)?.[1] ?? '');
const imageVariables = Object.fromEntries(
  Array.from(dockerfile.matchAll(/^ENV (\w+)=(.*)/gm), ([, name, value]) => [name, value]),
);

export interface Container {
  readonly name: string;
  /** The default is the command of the image. */
  readonly command?: readonly string[] | undefined;
  readonly environment: Readonly<Record<string, string>>;
}

export class LoopbackNetwork {
  readonly directory = mkdtempSync(join(tmpdir(), 'nuthatch-deployment-'));
  /** Other tests use 127.0.0.x, so their ports cannot be in the way. */
  readonly #subnet = `127.${randomInt(1, 255)}.${randomInt(1, 255)}`;
  readonly #names: readonly string[];
  readonly #mounts: string[] = [];
  readonly #processes: ContainerProcess[] = [];

  constructor(names: readonly string[]) {
    this.#names = names;
    mkdirSync(this.pathOf('bin'));
    symlinkSync(checkoutPath('bin/nuthatch.mjs'), this.pathOf('bin/nuthatch'));
    symlinkSync(process.execPath, this.pathOf('bin/node'));
  }

  addressOf(name: string): string {
    assert.ok(this.#names.includes(name), `There is no container ${name}.`);
    return `${this.#subnet}.${this.#names.indexOf(name) + 1}`;
  }

  urlOf(name: string, port: number, path: string): string {
    return `http://${this.addressOf(name)}:${port + PORT_SHIFT}${path}`;
  }

  pathOf(path: string): string {
    return join(this.directory, path);
  }

  /** Makes a file appear at this path in all containers. */
  mount(path: string, text: string): void {
    this.#mounts.push(path);
    mkdirSync(dirname(this.pathOf(path)), { recursive: true });
    writeFileSync(this.pathOf(path), text);
  }

  /** Starts a process in a container. The working directory of the container is kept until `close`. */
  run({ name, command = imageCommand, environment }: Container): ContainerProcess {
    const variables = Object.entries({ ...imageVariables, ...environment }).map(([variable, value]) => [
      variable,
      this.#translated(value, name, variable),
    ]);
    const [program, ...args] = command.map((word, i) => this.#translated(word, name, command[i - 1] ?? ''));
    const cwd = this.pathOf(`volumes/${name}`);
    mkdirSync(cwd, { recursive: true });
    const PATH = `${this.pathOf('bin')}:${process.env.PATH}`;
    const env = { PATH, NUTHATCH_PORT: String(CLIENT_PORT), ...Object.fromEntries(variables) };
    const started = new ContainerProcess(spawn(program, args, { cwd, env }));
    this.#processes.push(started);
    return started;
  }

  async close(): Promise<void> {
    await Promise.all(this.#processes.map((one) => one.kill()));
    rmSync(this.directory, { recursive: true, force: true });
  }

  /** @param before The flag or the variable of which `text` is the value. */
  #translated(text: string, container: string, before: string): string {
    if (this.#mounts.includes(text)) return this.pathOf(text);
    const result = text
      .replace(/\b(0\.0\.0\.0|127\.0\.0\.1)\b|^::$/g, this.addressOf(container))
      .replace(/\b[89]37[89]\b/g, (port) => String(Number(port) + PORT_SHIFT));
    return result.replace(/(host )?\b(nuthatch-\d(?:\.nuthatch)?)/g, (_, flag = '', name) => {
      const isHostOnly = flag !== '' || /host$/i.test(before);
      return `${flag}${this.addressOf(name)}${isHostOnly ? '' : `:${CLIENT_PORT}`}`;
    });
  }
}

export class ContainerProcess {
  output = '';
  /** Resolves with the exit code, or with null after a signal. */
  readonly ended: Promise<number | null>;
  readonly #child: ChildProcess;

  constructor(child: ChildProcess) {
    this.#child = child;
    for (const stream of [child.stdout, child.stderr]) stream?.on('data', (text) => (this.output += text));
    this.ended = once(child, 'close').then(([code]) => code);
  }

  get pid(): number {
    return this.#child.pid ?? assert.fail('The process has not started.');
  }

  /** The process ids of the nodes that it supervises, which are its children. */
  get nodePids(): number[] {
    const children = readFileSync(`/proc/${this.pid}/task/${this.pid}/children`, 'utf8');
    return (children.match(/\d+/g) ?? []).map(Number);
  }

  async succeeds(): Promise<void> {
    assert.equal(await this.ended, 0, this.output);
  }

  stop(): Promise<void> {
    this.#child.kill('SIGTERM');
    return this.succeeds();
  }

  /** Kills all processes of the container at once, as the failure of a host would. */
  async kill(): Promise<void> {
    const isRunning = this.#child.exitCode === null && this.#child.signalCode === null;
    if (isRunning) {
      // Otherwise, a supervisor could replace a node between these steps.
      this.#child.kill('SIGSTOP');
      for (const pid of [...this.nodePids, this.pid]) process.kill(pid, 'SIGKILL');
    }
    await this.ended;
  }
}
