/** The reader of the log, and its election by the real rules. */
import { ElectionRules } from '#src/postgres/election/election.pure.js';
import { formatConfirmation } from '#src/postgres/trust/trust.pure.js';
import { pick } from '../random-streams.js';
import type { Process } from './process.js';
import type { Mark } from './world.js';

const rules = new ElectionRules();
/** After this time, the grants of a lost reader have ended, and its confirmations let nobody become the spare. */
const FORGOTTEN_MS = 5_500;

export function elect(process: Process): void {
  const { world } = process;
  const { spare } = world;
  if (process.reader !== undefined) return;
  const step = rules.nextStep({
    role: spare?.process === process ? 'spare' : 'waiting',
    hasReader: world.reader !== undefined,
    hasSpare: spare !== undefined,
    ownsSlot: true,
    reachesCache: true,
    isFailing: false,
    lagMs: process.nowMs - process.trust.confirmedMs,
    copyAgeMs: world.nowMs - (spare?.copiedMs ?? 0),
  });
  if (step === 'copy') world.spare = { process, position: world.position, copiedMs: world.nowMs };
  if (step === 'promote' && spare !== undefined) {
    world.spare = undefined;
    // The spare may have made its latest copy at the last moment.
    new LogReader(process, pick(world.random, [spare.position, world.position])).begin(true);
  }
  // A known exception is left out: just after both slots were lost, a process that has never had a confirmation creates a new one.
  const knowsReader = process.trust.confirmedNumber > 0;
  if (step === 'create' && (knowsReader || world.nowMs > world.readerGoneMs + FORGOTTEN_MS)) {
    world.cache.clear();
    new LogReader(process, world.log.length).begin(knowsReader);
  }
}

export class LogReader {
  readonly process: Process;
  #position: number;
  #isBusy = false;
  /** No mark is confirmed before the log has been handled up to here. It is infinite while the grants are being ended. */
  #coveredPosition = 0;
  #heldMarks: Mark[] = [];

  constructor(process: Process, position: number) {
    this.process = process;
    this.#position = position;
  }

  begin(isTakeover: boolean): void {
    const { process } = this;
    process.reader = process.world.reader = this;
    process.world.position = this.#position;
    process.protocol?.beginTerm(isTakeover, process.nowMs);
    this.wake();
  }

  /** Takes the slot away. The reader gets no further log, but notices that only after `noticeMs`. */
  replace(noticeMs: number): void {
    const { process } = this;
    process.world.dropReaderSlot();
    process.after(noticeMs, () => {
      process.reader = undefined;
      process.protocol?.grants.endTerm();
    });
  }

  wake(): void {
    const { process } = this;
    const { world } = process;
    if (this.#isBusy || world.reader !== this || this.#position === world.log.length) return;
    this.#isBusy = true;
    const take = () => (world.reader === this ? world.log.slice(this.#position) : []);
    const handle = (batch: typeof world.log): void => {
      const tags = [...new Set(batch.flatMap((entry) => ('tags' in entry ? entry.tags : [])))];
      this.invalidate(tags, () => {
        this.#position += batch.length;
        if (world.reader === this) world.position = this.#position;
        for (const entry of batch) if ('number' in entry) this.#onMark(entry);
        this.#confirmHeldMarks();
        this.#isBusy = false;
        this.wake();
      });
    };
    process.call(take, handle, Math.max(0, world.logStalledUntilMs - world.nowMs));
  }

  invalidate(tags: readonly string[], done: () => void): void {
    this.delete(tags, () => {
      this.publish(tags);
      done();
    });
  }

  delete(tags: readonly string[], done: () => void): void {
    this.process.call(() => tags.map((tag) => this.process.world.cache.delete(tag)), done);
  }

  publish(tags: readonly string[]): void {
    if (tags.length > 0) this.process.protocol?.invalidate(tags, this.process.nowMs);
  }

  #onMark(mark: Mark): void {
    const { protocol, nowMs } = this.process;
    if (this.process.reader !== this) return;
    if (mark.isOutsider && protocol?.onOutsider(nowMs)) this.coverUnmarkedWrites();
    this.#heldMarks.push(mark);
  }

  coverUnmarkedWrites(): void {
    const { process } = this;
    const onPosition = (position: number): void => {
      this.#coveredPosition = position;
      this.#confirmHeldMarks();
    };
    this.#coveredPosition = Number.POSITIVE_INFINITY;
    process.protocol?.afterApplied(() => process.call(() => process.world.log.length, onPosition));
  }

  #confirmHeldMarks(): void {
    const { protocol } = this.process;
    if (this.#position < this.#coveredPosition) return;
    for (const mark of this.#heldMarks.splice(0))
      if (protocol === undefined) this.#confirm(mark);
      else protocol.afterApplied(() => this.#confirm(mark));
  }

  #confirm({ process: sender, number, sentMs }: Mark): void {
    const { process } = this;
    const { protocol, world } = process;
    const confirmation = { number, checkAgeMs: world.random.below(500) };
    if (sender === process) {
      process.confirm(confirmation);
      protocol?.grants.onOwnMark(sentMs);
      return;
    }
    process.call(() => world.confirmations.set(sender, confirmation));
    if (protocol?.state === 'open')
      process.connection?.send({ kind: 'confirm', text: formatConfirmation(confirmation) }, sender.id);
  }
}
