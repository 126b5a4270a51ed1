/**
 * Sends requests to an application, and judges its answers.
 *
 * Each write raises the version of one thing, such as the price of a product or the number of items in a cart. Writes to the
 * same thing take turns. A read is stale if it shows a lower version than was acknowledged before it began, by any process.
 */
import { isDeepStrictEqual } from 'node:util';
import { type Api, caller, type Mix, type Seed, type Subject } from './traffic.js';

export class Judge {
  /** The number of reads that show a thing which had been written before, and how many of them were stale. */
  readonly reads = { judged: 0, stale: 0 };
  /** The number of pages that were compared with those of the twin, and how many of them differed. */
  readonly pages = { compared: 0, different: 0 };
  /** Describes each wrong answer. */
  readonly findings: string[] = [];
  readonly mix: Mix;
  readonly #api: Api;
  readonly #seed: Seed;
  readonly #acknowledged = new Map<string, number>();
  readonly #lastWrites = new Map<string, Promise<unknown>>();

  constructor(api: Api, mix: Mix, seed: Seed) {
    this.#api = api;
    this.mix = mix;
    this.#seed = seed;
  }

  async read(port: number, page: string, subject: Subject): Promise<unknown> {
    const before = new Map(this.#acknowledged);
    const isSignedIn = subject.isSignedIn || !this.mix.pages[page].isPublic;
    const call = caller(this.#api, port, isSignedIn ? this.#seed.users[subject.user].token : undefined);
    const { page: answer, ...versions } = await this.#api.reads[page](call, this.#about(subject));
    const written = Object.entries(versions)
      .map(([change, shown]) => ({ thing: this.#thingOf(change, subject), shown: Number(shown) }))
      .filter(({ thing }) => before.has(thing));
    const stale = written.find(({ thing, shown }) => !(shown >= (before.get(thing) as number)));
    if (written.length > 0) this.reads.judged++;
    if (stale !== undefined) {
      this.reads.stale++;
      this.findings.push(
        `The ${stale.thing} had version ${stale.shown} instead of ${before.get(stale.thing)}.`,
      );
    }
    return answer;
  }

  /** Returns the duration of the request in milliseconds, without the wait for its turn. */
  write(port: number, change: string, subject: Subject): Promise<number> {
    const thing = this.#thingOf(change, subject);
    const token =
      (this.mix.changes[change].of === 'item' && this.#seed.staff) || this.#seed.users[subject.user].token;
    const write = Promise.resolve(this.#lastWrites.get(thing)).then(async () => {
      const [version, startMs] = [(this.#acknowledged.get(thing) ?? 0) + 1, performance.now()];
      await this.#api.writes[change](caller(this.#api, port, token), this.#about(subject), version);
      this.#acknowledged.set(thing, version);
      return performance.now() - startMs;
    });
    this.#lastWrites.set(thing, write);
    return write;
  }

  /** Compares a page of each process with that of the twin, which reads the same database without the cache. */
  async compare(ports: readonly number[], twinPort: number, page: string, subject: Subject): Promise<void> {
    const [expected, ...answers] = await Promise.all(
      [twinPort, ...ports].map((port) => this.read(port, page, subject)),
    );
    for (const answer of answers) {
      this.pages.compared++;
      if (isDeepStrictEqual(answer, expected)) continue;
      this.pages.different++;
      this.findings.push(
        `The ${page} page was\n${JSON.stringify(answer)}\ninstead of\n${JSON.stringify(expected)}`,
      );
    }
  }

  #about({ item, group, user }: Subject): object {
    const seed = this.#seed;
    const term = /[a-z]{3,}/i.exec(seed.items[item].name)?.[0].toLowerCase();
    return { seed, term, item: seed.items[item], group: seed.groups[group], user: seed.users[user] };
  }

  #thingOf(change: string, subject: Subject): string {
    const { of } = this.mix.changes[change];
    return `${change} of ${of} ${subject[of]}`;
  }
}
