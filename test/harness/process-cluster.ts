/** A cluster of node processes on loopback ports, which a test operates through the command line as a user would. */

import assert from 'node:assert/strict';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { freePort } from './ports.js';
import { Command, type Ended, nuthatch, type RunOptions } from './run-nuthatch.js';
import { LONG_WRITE_LEASE_MS } from './write-lease.js';

const SECRET = 'a secret that only these nodes know';
const HEALTHY_WITHIN_MS = 120_000;
/** Each check starts a process, which takes the CPU from the nodes that it waits for. */
const CHECK_EVERY_MS = 600;

/** Selects the command line program of a release. The default is the program of this checkout. */
type Version = Pick<RunOptions, 'program'>;

export class ProcessCluster {
  readonly nodes: ProcessNode[] = [];
  readonly #directory = mkdtempSync(join(tmpdir(), 'nuthatch-processes-'));

  get urls(): string[] {
    return this.nodes.map(({ port }) => `redis://127.0.0.1:${port}`);
  }

  /** Creates a cluster whose shards have one replica each, and waits until it is healthy. */
  async create(shards: number, version: Version = {}): Promise<void> {
    await this.addNodes(2 * shards, version);
    const addresses = this.nodes.map(({ address }) => address);
    // The first releases have no flag for the write lease.
    const lease = version.program === undefined ? ['--write-lease', `${LONG_WRITE_LEASE_MS}ms`] : [];
    const { code, stderr } = await nuthatch(
      ['cluster', 'init', '--shards', String(shards), ...lease, ...addresses],
      version,
    );
    assert.equal(code, 0, stderr);
    await this.healthy();
  }

  /** Starts more nodes. They join the others, and become spares if the cluster has been created. */
  async addNodes(count: number, version: Version = {}): Promise<void> {
    for (let i = 0; i < count; i++)
      this.nodes.push(new ProcessNode(await freePort(), await freePort(), this.#directory, this.nodes));
    await Promise.all(this.nodes.slice(-count).map((node) => node.start(version)));
  }

  /** Runs `add-shard` or `remove-shard`, and resolves when the move is complete. */
  async resize(...args: string[]): Promise<void> {
    const { code, stdout, stderr } = await this.nodes[0].command(...args);
    assert.equal(code, 0, stdout + stderr);
  }

  /** Resolves when the doctor finds nothing wrong or risky. */
  async healthy(): Promise<void> {
    for (const endMs = performance.now() + HEALTHY_WITHIN_MS; ; await sleep(CHECK_EVERY_MS)) {
      const { code, stdout } = await this.nodes[0].command('doctor');
      if (code === 0) return;
      assert.ok(performance.now() < endMs, stdout);
    }
  }

  /** Kills all nodes, and removes their data directories. */
  async stop(): Promise<void> {
    await Promise.all(this.nodes.map((node) => node.stop('SIGKILL')));
    rmSync(this.#directory, { recursive: true, force: true });
  }
}

class ProcessNode {
  readonly port: number;
  /** The address as `--join` and `cluster init` take it. */
  readonly address: string;
  readonly #flags: readonly string[];
  readonly #all: readonly ProcessNode[];
  #process: Command | undefined;

  constructor(port: number, busPort: number, directory: string, all: readonly ProcessNode[]) {
    this.port = port;
    this.address = `127.0.0.1:${port}@${busPort}`;
    this.#flags = ['--port', `${port}`, '--bus-port', `${busPort}`, '--data', join(directory, `${port}`)];
    this.#all = all;
  }

  /** Runs `nuthatch cluster` with these arguments against this node. */
  command(...args: string[]): Promise<Ended> {
    return nuthatch(['cluster', ...args, '--port', String(this.port)]);
  }

  async start(version: Version): Promise<void> {
    const others = this.#all.filter((node) => node !== this).map(({ address }) => address);
    const args = ['start', ...this.#flags, '--join', others.join(','), '--max-memory', '32mb'];
    this.#process = new Command(args, { ...version, variables: { NUTHATCH_CLUSTER_SECRET: SECRET } });
    await this.#process.printed(/ready on /);
  }

  /** Stops the node gracefully, and starts that version on the same data directory. */
  async restart(version: Version = {}): Promise<void> {
    const ended = await this.stop('SIGTERM');
    assert.equal(ended?.code, 0, ended?.stderr);
    await this.start(version);
  }

  async stop(signal: NodeJS.Signals): Promise<Ended | undefined> {
    this.#process?.signal(signal);
    return this.#process?.ended;
  }
}
