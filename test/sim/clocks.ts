/**
 * The clocks of a host, as functions of true time. Their rate differs from it by up to `drift`.
 *
 *   monotonic   never goes back; stands still while the host is suspended; may restart with a life, as after a reboot
 *   wall        continues while the host is suspended; jumps
 *   holder      adds the larger advance of the two at each reading
 *
 * Not simulated: a wall clock that is set back between a suspend and the next reading, which no clock would show, and
 * virtual machines that are stopped with all their clocks.
 */
import type { Random } from '#layers/base';
import type { HostClocks } from './program.js';

export class SimClocks {
  readonly #random: Random;
  readonly #drift: number;
  #monotonicMs: number;
  #wallMs: number;
  #holderMs: number;
  #monotonicRate = 1;
  #wallRate = 1;
  #isSuspended = false;
  #hasUnseenSuspend = false;
  #advancedUs = 0;

  constructor(random: Random, drift: number) {
    this.#random = random;
    this.#drift = drift;
    this.#monotonicMs = random.below(10_000_000);
    this.#wallMs = 1_700_000_000_000 + random.below(10_000);
    this.#holderMs = this.#monotonicMs;
    this.changeRates(0);
  }

  read(nowUs: number): HostClocks {
    this.#advance(nowUs);
    this.#hasUnseenSuspend = this.#isSuspended;
    return { monotonicMs: this.#monotonicMs, holderMs: this.#holderMs, wallMs: this.#wallMs };
  }

  suspend(nowUs: number): void {
    this.#advance(nowUs);
    this.#isSuspended = true;
    this.#hasUnseenSuspend = true;
  }

  resume(nowUs: number): void {
    this.#advance(nowUs);
    this.#isSuspended = false;
  }

  /** In any direction, but not back before a suspend was read. */
  jump(nowUs: number, byMs: number): void {
    this.#advance(nowUs);
    if (byMs < 0 && this.#hasUnseenSuspend) return;
    this.#wallMs += byMs;
    if (byMs > 0) this.#holderMs += byMs;
  }

  /** Half of the time to one of the limits. */
  changeRates(nowUs: number): void {
    this.#advance(nowUs);
    this.#monotonicRate = this.#drawRate();
    this.#wallRate = this.#drawRate();
  }

  /** `isReboot`: the monotonic clock restarts. */
  begin(nowUs: number, isReboot: boolean): void {
    this.#advance(nowUs);
    if (isReboot) this.#monotonicMs = this.#random.below(1000);
    this.#holderMs = this.#monotonicMs;
  }

  #drawRate(): number {
    const at = this.#random.fraction();
    if (at < 0.25) return 1 - this.#drift;
    if (at < 0.5) return 1 + this.#drift;
    return 1 + this.#drift * (2 * this.#random.fraction() - 1);
  }

  #advance(nowUs: number): void {
    const passedMs = (nowUs - this.#advancedUs) / 1000;
    const monotonicMs = this.#isSuspended ? 0 : passedMs * this.#monotonicRate;
    const wallMs = passedMs * this.#wallRate;
    this.#advancedUs = nowUs;
    this.#monotonicMs += monotonicMs;
    this.#wallMs += wallMs;
    this.#holderMs += Math.max(monotonicMs, wallMs);
  }
}
