/** The members of a bus in a test, and the checks of what the bus promises them. */
import assert from 'node:assert/strict';
import type { TestContext } from 'vitest';
import { type CacheOptions, type ClientError, createCache } from '#layers/client';
import type { BusListener, MessageBus } from '#layers/engines';
import { AdapterApi } from '#src/client/adapter-api.js';
import { eventually, succeeds } from '../harness/eventually.js';

const BURST = 50;
const POLL = { intervalMs: 5 };

let rounds = 0;

export class Member implements BusListener {
  readonly name: string;
  readonly bus: MessageBus;
  /** The texts that have arrived after each call of `onOpen`. */
  readonly periods: string[][] = [];
  readonly refusals: ClientError[] = [];
  isOpen = false;
  isFirst: boolean | undefined;
  /** The texts that have arrived while the bus was not open. */
  readonly strays: string[] = [];

  /** Joins with a cache of its own, as another process would. It does not wait for that cache. */
  constructor(t: TestContext, options: CacheOptions, name: string, id = 'bus') {
    const cache = createCache({ near: false, ...options });
    cache.on('cacheError', () => {});
    this.name = name;
    this.bus = new AdapterApi(cache).busOf(id, name)?.(this) ?? assert.fail('The cache has no bus.');
    void succeeds(cache.ready());
    t.onTestFinished(() => {
      this.bus.close('');
      return cache.close();
    });
  }

  get texts(): string[] {
    return this.periods.flat();
  }

  onOpen(isFirst: boolean): void {
    [this.isOpen, this.isFirst] = [true, isFirst];
    this.periods.push([]);
  }

  onClose(refusal?: ClientError): void {
    this.isOpen = false;
    if (refusal !== undefined) this.refusals.push(refusal);
  }

  onMessage(text: string): void {
    (this.isOpen ? this.periods[this.periods.length - 1] : this.strays).push(text);
  }
}

/** @param options Those of all members, or of each. */
export function joinThree(t: TestContext, options: CacheOptions | ((at: number) => CacheOptions)): Member[] {
  return ['a', 'b', 'c'].map(
    (name, at) => new Member(t, typeof options === 'function' ? options(at) : options, name),
  );
}

/** Asserts that all members receive all messages in one order, and that a private message reaches only its member. */
export async function assertCarries(members: readonly Member[]): Promise<void> {
  let received: string[][] | undefined;
  await eventually(async () => !!(received = await exchange(members)), 'the bus stays open', POLL);
  const shared = (received as string[][]).map((texts) => texts.filter((text) => !text.includes(' to ')));
  for (const [at, { name, refusals, strays }] of members.entries()) {
    assert.deepEqual(shared[at], shared[0], `${name} has another order`);
    assert.equal(shared[at].length, members.length * (BURST + 1));
    assert.deepEqual(
      received?.[at].filter((text) => text.includes(' to ')).sort(),
      members.map((sender) => `${sender.name} to ${name}: é€😀\r\n`),
    );
    assert.deepEqual({ refusals, strays }, { refusals: [], strays: [] });
  }
}

/** Asserts that the last text of the first member arrives, after the texts that it has just sent. */
export async function assertSendsLastText([leaving, staying]: readonly Member[]): Promise<void> {
  leaving.bus.send('almost');
  leaving.bus.close('goodbye');
  leaving.bus.send('too late');
  await eventually(() => staying.texts.includes('goodbye'), 'the last text arrives');
  staying.bus.send('alone');
  await eventually(() => staying.texts.includes('alone'), 'the bus goes on');
  const texts = staying.texts.filter((text) => !text.startsWith('talk'));
  assert.deepEqual(texts.slice(-3), ['almost', 'goodbye', 'alone']);
  assert.ok(!leaving.texts.includes('alone'));
}

/**
 * Lets all members talk during an event that must make each of them subscribe again. Asserts that nobody has missed a message between two
 * others without being notified, that all have seen one order, and that the bus works afterwards.
 */
export async function assertFollows(
  members: readonly Member[],
  event: () => Promise<unknown>,
): Promise<void> {
  await assertCarries(members);
  const before = members.map(({ periods }) => periods.length);
  const prefix = `talk${++rounds}`;
  let count = 0;
  const talking = setInterval(() => {
    count++;
    for (const { bus, name, periods } of members) bus.send(`${prefix}-${name}-${periods.length} ${count}`);
  }, 5);
  try {
    await event();
    const isReopened = ({ isOpen, periods }: Member, at: number) => isOpen && periods.length > before[at];
    await eventually(() => members.every(isReopened), 'all members have subscribed again', POLL);
    await assertCarries(members);
  } finally {
    clearInterval(talking);
  }
  const periods = members.flatMap((member) =>
    member.periods.map((texts) => texts.filter((text) => text.startsWith(`${prefix}-`))),
  );
  for (const texts of periods) {
    const latest = new Map<string, number>();
    for (const [sender, number] of texts.map((text) => text.split(' '))) {
      assert.equal(Number(number), (latest.get(sender) ?? Number(number) - 1) + 1, `a gap in ${sender}`);
      latest.set(sender, Number(number));
    }
    for (const others of periods)
      assert.deepEqual(common(texts, others), common(others, texts), 'two members have different orders');
  }
}

/** Returns what each member has received of one burst, or undefined if the bus of any member has closed meanwhile. */
async function exchange(members: readonly Member[]): Promise<string[][] | undefined> {
  const prefix = `${++rounds} `;
  const counts = members.map(({ periods }) => periods.length);
  const hasClosed = () => members.some(({ isOpen, periods }, at) => !isOpen || periods.length > counts[at]);
  if (hasClosed()) return undefined;
  for (let number = 0; number < BURST; number++) {
    for (const { bus, name } of members) bus.send(`${prefix}${name} ${number}`);
    await new Promise(setImmediate);
  }
  for (const { bus, name } of members) {
    for (const other of members) bus.send(`${prefix}${name} to ${other.name}: é€😀\r\n`, other.name);
    bus.send(`${prefix}${name} ends`);
  }
  const hasAll = ({ texts }: Member) => members.every(({ name }) => texts.includes(`${prefix}${name} ends`));
  await eventually(
    () => hasClosed() || members.every(hasAll),
    'all messages arrive, or the bus closes',
    POLL,
  );
  if (hasClosed()) return undefined;
  return members.map(({ texts }) =>
    texts.flatMap((text) => (text.startsWith(prefix) ? text.slice(prefix.length) : [])),
  );
}

function common(texts: readonly string[], others: readonly string[]): string[] {
  const known = new Set(others);
  return texts.filter((text) => known.has(text));
}
