/** The clock and the event loop of a simulated process. */
import { pick } from '../random-streams.js';
import type { World } from './world.js';

export const DRIFT = 0.05;

/** The events of one source keep their order. After a freeze, the sources take their turns in any order. */
type Source = 'timers' | 'channel' | 'calls';

export abstract class Host {
  readonly world: World;
  isAlive = true;
  /** Until this time, the replies of the cache and of PostgreSQL are slow. */
  slowUntilMs = 0;
  #rate: number;
  #offsetMs: number;
  #backlog: Map<Source, (() => void)[]> | undefined;

  constructor(world: World) {
    const { random } = world;
    this.world = world;
    this.#rate = 1 + DRIFT * pick(random, [-1, 1, 2 * random.fraction() - 1]);
    this.#offsetMs = random.below(10_000_000);
  }

  get nowMs(): number {
    return this.#offsetMs + this.#rate * this.world.nowMs;
  }

  /** Changes the rate of the clock, without making it jump. */
  setRate(rate: number): void {
    this.#offsetMs += (this.#rate - rate) * this.world.nowMs;
    this.#rate = rate;
  }

  run(source: Source, action: () => void): void {
    if (!this.isAlive) return;
    if (this.#backlog === undefined) {
      action();
      this.afterEvent();
    } else this.#backlog.set(source, [...(this.#backlog.get(source) ?? []), action]);
  }

  after(delayMs: number, action: () => void): void {
    this.world.after(delayMs / this.#rate, () => this.run('timers', action));
  }

  every(intervalMs: () => number, action: () => void): void {
    this.after(intervalMs(), () => {
      action();
      this.every(intervalMs, action);
    });
  }

  /** Makes a round trip to the cache or to PostgreSQL. These go on while the channel is broken, which is the harder case. */
  call<T>(atServer: () => T, done: (reply: T) => void = () => {}, workMs = 0): void {
    const { world } = this;
    const latencyMs = (): number => world.latencyMs() * (world.nowMs < this.slowUntilMs ? 30 : 1);
    world.after(latencyMs() + workMs, () => {
      const reply = atServer();
      world.after(latencyMs(), () => this.run('calls', () => done(reply)));
    });
  }

  freeze(durationMs: number): void {
    if (this.#backlog !== undefined) return;
    const backlog = new Map<Source, (() => void)[]>();
    this.#backlog = backlog;
    this.world.after(durationMs, () => {
      this.#backlog = undefined;
      while (backlog.size > 0) {
        const [source, actions] = pick(this.world.random, [...backlog]);
        backlog.delete(source);
        for (const action of actions) this.run(source, action);
      }
    });
  }

  protected abstract afterEvent(): void;
}
