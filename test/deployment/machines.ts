/**
 * Three supervised machines in network namespaces, with the users of docs/server/users.md. Each machine has one small disk for
 * its log and another for its data, so that a test can fill them. This needs root.
 */
import assert from 'node:assert/strict';
import { type ChildProcess, execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import {
  appendFileSync,
  closeSync,
  mkdirSync,
  mkdtempSync,
  openSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Network, type Place } from '../chaos/network.js';
import { eventually } from '../harness/eventually.js';
import { fetchPage } from '../harness/http-pages.js';
import { runProgram } from '../harness/run-program.js';
import { checkoutPath } from './loopback-network.js';

export const PROGRAM = checkoutPath('bin/nuthatch.mjs');
export const USERS =
  /cat > users.acl <<'END'\n(.*?)END/s.exec(
    readFileSync(checkoutPath('docs/server/users.md'), 'utf8'),
  )?.[1] ?? '';

const HTTP_PORTS = [9379, 9380];
const DISKS = ['log', 'data'] as const;
const DISK_BYTES = 2 ** 20;
const polling = { intervalMs: 100, timeoutMs: 120_000 };

type Disk = (typeof DISKS)[number];

export class Machines {
  readonly directory = mkdtempSync(join(tmpdir(), 'nuthatch-machines-'));
  readonly all: readonly Machine[];
  readonly #network = new Network(['m1', 'm2', 'm3']);

  constructor() {
    const { places } = this.#network;
    const hosts = places.map(({ host }) => host);
    this.all = places.map((place) => new Machine(place, join(this.directory, place.name), hosts));
  }

  /** The addresses that Prometheus must scrape. */
  get targets(): string[] {
    return this.all.flatMap(({ host }) => HTTP_PORTS.map((port) => `${host}:${port}`));
  }

  async createCluster(): Promise<void> {
    for (const machine of this.all) machine.start();
    for (const target of this.targets)
      await eventually(() => isOk(`http://${target}/healthz`), `${target} is running`, polling);
    const hosts = this.all.map(({ host }) => host);
    const login = ['--user', 'admin', '--password', 'admin-password'];
    await runProgram(process.execPath, [PROGRAM, 'cluster', 'init', ...login, ...hosts]);
    await this.ready();
  }

  async ready(): Promise<void> {
    for (const machine of this.all) await machine.ready();
  }

  close(): void {
    // This also kills the processes.
    this.#network.destroy();
    for (const machine of this.all) machine.unmount();
    rmSync(this.directory, { recursive: true, force: true });
  }
}

export class Machine {
  readonly host: string;
  readonly #place: Place;
  readonly #directory: string;
  readonly #hosts: readonly string[];
  #supervisor: ChildProcess | undefined;

  constructor(place: Place, directory: string, hosts: readonly string[]) {
    this.host = place.host;
    this.#place = place;
    this.#directory = directory;
    this.#hosts = hosts;
    for (const disk of DISKS) {
      mkdirSync(this.#pathOf(disk), { recursive: true });
      execFileSync('mount', [
        '-t',
        'tmpfs',
        '-o',
        `size=${DISK_BYTES},mode=700`,
        'tmpfs',
        this.#pathOf(disk),
      ]);
    }
    this.writeUsers(USERS);
  }

  get log(): string {
    return readFileSync(this.#pathOf('log/nuthatch.log'), 'utf8');
  }

  /** The process ids of the nodes, in the order in which they were started. */
  get nodePids(): number[] {
    const pid = this.#supervisor?.pid;
    return (readFileSync(`/proc/${pid}/task/${pid}/children`, 'utf8').match(/\d+/g) ?? []).map(Number);
  }

  start(): void {
    const options = {
      processes: HTTP_PORTS.length,
      host: this.host,
      join: this.#hosts.join(','),
      data: this.#pathOf('data/nuthatch'),
      'http-port': HTTP_PORTS[0],
      'acl-file': this.#pathOf('users.acl'),
      'max-memory': '64mb',
    };
    const flags = Object.entries(options).flatMap(([name, value]) => [`--${name}`, String(value)]);
    const [program, ...args] = [...this.#place.prefix, process.execPath, PROGRAM, 'start', ...flags];
    const log = openSync(this.#pathOf('log/nuthatch.log'), 'a');
    const env = { PATH: process.env.PATH, NUTHATCH_CLUSTER_SECRET: 'a secret that only these nodes know' };
    this.#supervisor = spawn(program, args, { env, stdio: ['ignore', log, log] });
    closeSync(log);
  }

  async stop(): Promise<void> {
    const supervisor = this.#supervisor ?? assert.fail('The machine is not running.');
    supervisor.kill('SIGTERM');
    assert.deepEqual(await once(supervisor, 'exit'), [0, null], this.log);
  }

  ready(): Promise<void> {
    const url = `http://${this.host}:${HTTP_PORTS[0]}/readyz`;
    return eventually(() => isOk(url), `${this.host} is ready`, polling);
  }

  writeUsers(text: string): void {
    writeFileSync(this.#pathOf('users.acl'), text, { mode: 0o600 });
  }

  reload(): void {
    this.#supervisor?.kill('SIGHUP');
  }

  fill(disk: Disk): void {
    assert.throws(() => appendFileSync(this.#pathOf(`${disk}/junk`), Buffer.alloc(2 * DISK_BYTES)), /ENOSPC/);
  }

  makeRoom(disk: Disk): void {
    rmSync(this.#pathOf(`${disk}/junk`));
  }

  unmount(): void {
    for (const disk of DISKS) execFileSync('umount', ['--lazy', this.#pathOf(disk)]);
  }

  #pathOf(path: string): string {
    return join(this.#directory, path);
  }
}

async function isOk(url: string): Promise<boolean> {
  return (await fetchPage(url)).startsWith('200 ');
}
