/**
 * The order of a client's output, compared with a simple model: everything comes in the order of execution, nothing
 * comes before a reply that waits, and that ends unchanged or as UNCERTAIN.
 *
 * The model has for each connection a list of expected texts, each with the offset it waits for. Clients, pipelines,
 * pushes and replies larger than a socket's buffer are real.
 */
import assert from 'node:assert/strict';
import fc from 'fast-check';
import { test } from 'vitest';
import { type MemberNode, twoShards, withMember } from '../cluster/cluster-member.testkit.js';
import { encode, eventually, resp3, type TestClient } from '../test-client.testkit.js';

/** Set RUNS for more. */
const RUNS = Number(process.env['RUNS'] ?? 30);
const CLIENTS = 2;
const KEYS = ['{bar}1', '{bar}2'];
/** Part of it stays in buffers while the client does not read. */
const LARGE = 'x'.repeat(60_000);
const UNCERTAIN =
  '-UNCERTAIN the write was done here, but this node lost its lease before its replicas confirmed it: it may or may not last\r\n';

let nowMs = 0;
const clock = { monotonicMs: () => nowMs, wallMs: () => nowMs };
/** Since a failover: no near cache matters any more, but writes still wait for replicas. */
const SINCE_FAILOVER_MS = 1_000;

type Step =
  | {
      readonly kind: 'requests';
      readonly client: number;
      readonly requests: readonly (readonly [What, number])[];
    }
  | { readonly kind: 'confirm'; readonly share: number }
  | { readonly kind: 'stop reading' | 'read'; readonly client: number }
  | { readonly kind: 'lose' };
type What = 'get' | 'set' | 'large' | 'del' | 'publish' | 'exec' | 'exec del';

const request = fc.tuple(
  fc.constantFrom<What>('get', 'get', 'set', 'large', 'del', 'del', 'publish', 'exec', 'exec del'),
  fc.nat(KEYS.length - 1),
);
const client = fc.nat(CLIENTS - 1);
const step: fc.Arbitrary<Step> = fc.oneof(
  {
    weight: 6,
    arbitrary: fc.record({
      kind: fc.constant('requests' as const),
      client,
      requests: fc.array(request, { minLength: 1, maxLength: 6 }),
    }),
  },
  {
    weight: 3,
    arbitrary: fc.record({
      kind: fc.constant('confirm' as const),
      share: fc.double({ min: 0, max: 1, noNaN: true }),
    }),
  },
  {
    weight: 1,
    arbitrary: fc.record({ kind: fc.constantFrom('stop reading' as const, 'read' as const), client }),
  },
  { weight: 1, arbitrary: fc.record({ kind: fc.constant('lose' as const) }) },
);

test('a held reply delays only its own connection, and the order never changes', async () => {
  await fc.assert(
    fc.asyncProperty(fc.array(step, { minLength: 1, maxLength: 12 }), async (steps) => {
      await withMember({ clock }, async (node) => {
        const world = await World.of(node);
        for (const one of steps) await world.take(one);
        await world.end();
      });
    }),
    { numRuns: RUNS },
  );
});

/** Expected output: a text, or a reply that waits. */
interface Expected {
  readonly text: string;
  /** Undefined: not the reply to a write. */
  readonly offset: number | undefined;
  readonly waits: boolean;
}

class World {
  readonly #node: MemberNode;
  readonly #clients: TestClient[] = [];
  readonly #expected: Expected[][] = [];
  readonly #values = new Map<string, string>();
  #offset = 0;
  #confirmed = 0;
  #epoch = 1;
  #commands = 0;
  #heardBytes = 0;

  private constructor(node: MemberNode) {
    this.#node = node;
  }

  static async of(node: MemberNode): Promise<World> {
    const world = new World(node);
    node.member.confirmedUpTo = 0;
    for (let i = 0; i < CLIENTS; i++) {
      const one = await node.connect();
      await resp3(one);
      await one.exchange('SUBSCRIBE news', '>3\r\n$9\r\nsubscribe\r\n$4\r\nnews\r\n:1\r\n');
      world.#clients.push(one);
      world.#expected.push([]);
    }
    world.#commands = node.inside.commandCount;
    world.#heardBytes = node.inside.outbox.bytesOut;
    return world;
  }

  /** It has succeeded another primary. */
  get #isNew(): boolean {
    return this.#epoch > 1;
  }

  async take(step: Step): Promise<void> {
    if (step.kind === 'requests') await this.#send(step.client, step.requests);
    else if (step.kind === 'stop reading') this.#clients[step.client].stopReading();
    else if (step.kind === 'read') this.#clients[step.client].read();
    else if (step.kind === 'confirm')
      await this.#confirm(this.#confirmed + Math.round(step.share * (this.#offset - this.#confirmed)));
    else await this.#lose();
    // Everything sent was received: nothing was sent too early.
    if (this.#clients.some(({ socket }) => socket.isPaused())) return;
    for (let who = 0; who < CLIENTS; who++) await this.#hear(who);
    assert.equal(this.#node.inside.outbox.bytesOut, this.#heardBytes);
  }

  /** Everything is confirmed and read, and nothing more is expected. */
  async end(): Promise<void> {
    for (const one of this.#clients) one.read();
    await this.#confirm(this.#offset);
    for (const one of this.#clients) await one.exchange('ECHO end', '$3\r\nend\r\n');
    assert.equal(this.#node.inside.gate?.held.sessionCount, 0);
  }

  async #send(who: number, requests: readonly (readonly [What, number])[]): Promise<void> {
    const lines: string[][] = [];
    for (const [what, key] of requests) lines.push(...this.#plan(who, what, KEYS[key]));
    this.#clients[who].write(lines.map(encode).join(''));
    this.#commands += lines.length;
    await eventually(() => this.#node.inside.commandCount >= this.#commands, 'all commands are executed');
    await this.#hear(who);
  }

  /** Requests, and what their sender and others receive for them. */
  #plan(who: number, what: What, key: string): string[][] {
    const say = (text: string, waits?: boolean): void => {
      const offset = waits === undefined ? undefined : this.#offset;
      this.#expected[who].push({ text, offset, waits: waits === true });
    };
    switch (what) {
      case 'get':
        say(bulk(this.#values.get(key)));
        return [['GET', key]];
      case 'set':
      case 'large': {
        const value = what === 'large' ? LARGE : String(this.#offset);
        this.#write(key, value);
        say('+OK\r\n', this.#isNew);
        return [['SET', key, value]];
      }
      case 'del': {
        const count = this.#write(key, undefined);
        say(`:${count}\r\n`, true);
        return [['DEL', key]];
      }
      case 'publish': {
        // A subscriber receives it before its own reply.
        for (const expected of this.#expected)
          expected.push({
            text: '>3\r\n$7\r\nmessage\r\n$4\r\nnews\r\n$2\r\nhi\r\n',
            offset: undefined,
            waits: false,
          });
        say(`:${CLIENTS}\r\n`);
        return [['PUBLISH', 'news', 'hi']];
      }
      default: {
        say('+OK\r\n');
        say('+QUEUED\r\n');
        say('+QUEUED\r\n');
        const before = this.#values.get(key);
        const takes = what === 'exec del';
        const reply = takes ? `:${this.#write(key, undefined)}\r\n` : '+OK\r\n';
        if (!takes) this.#write(key, 'v');
        say(`*2\r\n${bulk(before)}${reply}`, takes || this.#isNew);
        return [['MULTI'], ['GET', key], takes ? ['DEL', key] : ['SET', key, 'v'], ['EXEC']];
      }
    }
  }

  #write(key: string, value: string | undefined): 0 | 1 {
    const was = this.#values.get(key);
    if (value === undefined) this.#values.delete(key);
    else this.#values.set(key, value);
    this.#offset++;
    return was === undefined ? 0 : 1;
  }

  async #confirm(offset: number): Promise<void> {
    this.#confirmed = offset;
    this.#node.member.confirm(offset);
    for (let who = 0; who < CLIENTS; who++) await this.#hear(who);
  }

  /** A new epoch of the same primary: unsent replies are uncertain, unless they are in the kernel's buffers. */
  async #lose(): Promise<void> {
    // A client that does not read may have been sent more than it has read. The model cannot know which replies.
    for (const one of this.#clients) one.read();
    for (let who = 0; who < CLIENTS; who++) await this.#hear(who);
    this.#expected.forEach((expected, who) => {
      this.#expected[who] = expected.map((one) => ({
        text: one.offset === undefined ? one.text : UNCERTAIN,
        offset: undefined,
        waits: false,
      }));
    });
    this.#epoch++;
    this.#node.member.become('primary', this.#epoch, twoShards({ epoch: this.#epoch }, this.#epoch));
    nowMs += SINCE_FAILOVER_MS;
    for (let who = 0; who < CLIENTS; who++) await this.#hear(who);
  }

  /** Output that does not wait arrives, and nothing behind a waiting reply does. */
  async #hear(who: number): Promise<void> {
    const expected = this.#expected[who];
    const held = expected.findIndex(
      ({ waits, offset }) => waits && offset !== undefined && offset > this.#confirmed,
    );
    if (this.#clients[who].socket.isPaused()) return;
    const due = expected.splice(0, held < 0 ? expected.length : held);
    for (const { text } of due) {
      await this.#clients[who].expect(text);
      this.#heardBytes += text.length;
    }
  }
}

function bulk(value: string | undefined): string {
  return value === undefined ? '_\r\n' : `$${value.length}\r\n${value}\r\n`;
}
