/** Measures one kind of read. Each kind gets a new process, so that V8 has not optimized the code for another one. */
import { setImmediate } from 'node:timers/promises';
import { answerAsChild } from '../processes.js';
import { type Application, type Connections, connect, loadUser, readUser } from './application.js';
import { watchCpu } from './rounds.js';

interface Case {
  readonly near: Connections['near'];
  /** The number of keys. If it is infinite, every read is a miss. */
  readonly keys: number;
  readonly atOnce: number;
}

export const cases: Readonly<Record<string, Case>> = {
  'hit at the server': { near: false, keys: 1_000, atOnce: 1 },
  'hit at the server, 50 at a time': { near: false, keys: 1_000, atOnce: 50 },
  'near hit of a hot key': { near: 'hot', keys: 20, atOnce: 1 },
  'frozen near hit': { near: { maxBytes: '64mb', copy: false }, keys: 1_000, atOnce: 1 },
  miss: { near: false, keys: Number.POSITIVE_INFINITY, atOnce: 1 },
  'miss, 50 at a time': { near: false, keys: Number.POSITIVE_INFINITY, atOnce: 50 },
};

export interface Question extends Connections {
  readonly name: string;
  readonly serverPid: number;
  readonly pairs: number;
}

/** The CPU time of one read, in µs. */
export interface Turn {
  readonly application: number;
  readonly server: number;
}

export type Answer = Readonly<Record<Way, Turn[]>>;
type Way = keyof typeof ways;

const TURN_MS = 20;
const WARM_UP_PAIRS = 30;
/** The event loop gets a turn after this many reads. */
const READS_PER_STEP = { near: 1_000, remote: 50 };
/** The near cache reads a value from the server now and then, for example when a key has just become hot. */
const MIN_EXPECTED_SHARE = 0.99;

/** A followed value that depends on one row has three tags, of which two are shared with other values. */
const ways = {
  plain: ({ cache }: Application, id: number): Promise<unknown> =>
    cache.getOrLoad(`user:${id}`, () => loadUser(id), { ttl: '1d', tags: ['all', 'users', `users:${id}`] }),
  followed: readUser,
};

answerAsChild(import.meta.url, async (question: Question): Promise<Answer> => {
  const { near, keys, atOnce } = cases[question.name];
  const application = await connect(question);
  const { cache } = application;
  // Each case has its own keys, so that an earlier one cannot turn a miss into a hit.
  const firstId = 1_000_000 * (1 + Object.keys(cases).indexOf(question.name));
  const counts = { plain: 0, followed: 0 };
  const step = async (way: Way): Promise<void> => {
    const read = ways[way];
    const next = (): Promise<unknown> => read(application, firstId + (counts[way]++ % keys));
    for (let done = 0; done < READS_PER_STEP[near ? 'near' : 'remote']; done += atOnce)
      await (atOnce === 1 ? next() : Promise.all(Array.from({ length: atOnce }, next)));
    await setImmediate();
  };
  const turn = async (way: Way): Promise<Turn> => {
    const [serverMs, first, start] = [watchCpu(question.serverPid), counts[way], process.cpuUsage()];
    for (const endMs = performance.now() + TURN_MS; performance.now() < endMs; ) await step(way);
    await cache.settled();
    const { user, system } = process.cpuUsage(start);
    const reads = counts[way] - first;
    return { application: (user + system) / reads, server: (1_000 * serverMs()) / reads };
  };
  const alternate = async (pairs: number): Promise<Answer> => {
    const turns: Answer = { plain: [], followed: [] };
    const order: Way[] = ['plain', 'followed'];
    for (let pair = 0; pair < pairs; pair++)
      for (const way of order.reverse()) turns[way].push(await turn(way));
    return turns;
  };

  // Both ways load their keys together. Otherwise, the near cache could refresh only one way's keys during the measurement.
  if (Number.isFinite(keys))
    for (let id = firstId; id < firstId + keys; id++)
      await Promise.all(Object.values(ways).map((read) => read(application, id)));
  await alternate(WARM_UP_PAIRS);
  const counter = near ? 'nearHits' : Number.isFinite(keys) ? 'hits' : 'loads';
  const [expectedBefore, readsBefore] = [cache.stats()[counter], counts.plain + counts.followed];
  const turns = await alternate(question.pairs);
  const share = (cache.stats()[counter] - expectedBefore) / (counts.plain + counts.followed - readsBefore);
  if (share < MIN_EXPECTED_SHARE || application.followed.stats().untrustedReads > 0)
    throw new Error(`${question.name}: the share of ${counter} is ${share}, or the cache was not trusted.`);
  await cache.close();
  return turns;
});
