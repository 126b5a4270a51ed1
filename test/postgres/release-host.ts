/** Runs application processes of different versions on one shop (see release-worker.ts). */
import { once } from 'node:events';
import type { TestContext } from 'vitest';
import type { PostgresStats } from '#layers/client';
import { eventually } from '../harness/eventually.js';
import { type Worker, WorkerHost } from '../harness/worker-host.js';
import type { Reply, Request, Settings } from './release-worker.js';
import type { Shop } from './shop.js';

const POLL = { intervalMs: 25 };

export class ReleaseHost extends WorkerHost<Worker, Settings, Reply> {
  readonly #settings: Omit<Settings, 'commit' | 'name' | 'seed'>;

  constructor(t: TestContext, shop: Shop, cachePort: number) {
    super(new URL('./release-worker.js', import.meta.url), 0);
    this.#settings = {
      cacheUrl: `redis://127.0.0.1:${cachePort}`,
      prefix: `${shop.database}:`,
      followedUrl: shop.url(),
      poolUrl: shop.url('shop'),
    };
    t.onTestFinished(() => this.end(this.workers));
  }

  /** Starts a process of a release, or of this version, and waits until it follows the database in the given role. */
  async join(commit?: string, role?: PostgresStats['role']): Promise<Worker> {
    const worker = this.start({ ...this.#settings, commit }, {});
    await replyOf(worker);
    if (role !== undefined) await this.untilRole(worker, role);
    return worker;
  }

  /** A process must not be asked again before it has replied. */
  ask(worker: Worker, request: Request = {}): Promise<Reply> {
    worker.child.send(request);
    return replyOf(worker);
  }

  untilRole(worker: Worker, role: PostgresStats['role']): Promise<void> {
    const hasRole = async (): Promise<boolean> => (await this.ask(worker)).stats.role === role;
    return eventually(hasRole, `${worker.name} is the ${role}`, POLL);
  }

  protected onMessage(): void {}

  protected onExit(): void {}
}

async function replyOf({ name, child, exited }: Worker): Promise<Reply> {
  const reply = await Promise.race([once(child, 'message'), exited.then(() => undefined)]);
  if (reply === undefined) throw new Error(`${name} has exited.`);
  return reply[0];
}
