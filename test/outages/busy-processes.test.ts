/**
 * The concurrency limit is divided among the processes that need it. The servers are real, but each process has a manual
 * clock, and a process is frozen by stopping that clock.
 */
import assert from 'node:assert/strict';
import { afterAll, beforeAll, describe, type TestContext, test } from 'vitest';
import { LimitSharing } from '#src/client/limit/limit-sharing.js';
import { LoadPriority } from '#src/client/limit/load-priority.js';
import { groupDefaults, LoaderGroup } from '#src/client/limit/loader-group.js';
import { Reporter } from '#src/client/observe/reporter.js';
import { Connection } from '#src/engines/connection/connection.js';
import { ManualTime } from '#src/engines/connection/fake-server.testkit.js';
import { FeedServers } from '#src/engines/feeds/feed-servers.js';
import type { FeedSources } from '#src/engines/feeds/feed-sources.js';
import { ProcessCounter } from '#src/engines/feeds/process-counter.js';
import { eventually } from '../harness/eventually.js';
import { missingRedis, startNuthatch, startRedis, type TestServer } from '../harness/servers.js';
import { skipFor } from '../harness/skip.js';

const CAP = 60;
/** Every process counts at least once in this time. */
const STEP_MS = 2_000;
let ids = 0;

interface ProcessOptions {
  readonly skewMs?: number;
  readonly username?: string;
}

class Process {
  state: 'idle' | 'hitting' | 'frozen' = 'idle';
  counts = 0;
  readonly time: ManualTime;
  readonly group: LoaderGroup;
  readonly servers: FeedServers;
  readonly sharing: LimitSharing;
  #hits = 0;

  constructor(fleet: Fleet, { skewMs = 0, username }: ProcessOptions) {
    const time = Object.assign(new ManualTime(), { wallMs: () => fleet.wallMs + skewMs });
    const login = username === undefined ? {} : { username, password: 'secret' };
    this.time = time;
    this.group = new LoaderGroup('default', { ...groupDefaults, cap: CAP }, time);
    this.servers = new FeedServers([{ port: fleet.port, ...login }]);
    const feeds: FeedSources = {
      serversId: String(ids++),
      startProcessCounter: (channels, listener) => {
        const onCount: typeof listener.onCount = (...count) => {
          this.counts++;
          listener.onCount(...count);
        };
        return new ProcessCounter(this.servers, channels, { ...listener, onCount }, time);
      },
    };
    this.sharing = new LimitSharing({
      prefix: fleet.prefix,
      groups: new Map([['default', this.group]]),
      feeds,
      countHits: () => (this.state === 'hitting' ? ++this.#hits : this.#hits),
      reporter: new Reporter(fleet.prefix, time, 1_000),
      time,
    });
  }

  get share(): number {
    return this.group.stats().share;
  }

  async load(): Promise<void> {
    (await this.group.enter('key', new LoadPriority(false))).end();
  }
}

class Fleet {
  readonly prefix = `${ids++}:`;
  readonly channel = `nuthatch:group:${this.prefix}default`;
  readonly port: number;
  wallMs = 1_700_000_000_000;
  readonly #processes: Process[] = [];

  constructor(t: TestContext, port: number) {
    this.port = port;
    t.onTestFinished(() => {
      for (const { sharing } of this.#processes) sharing.close();
    });
  }

  async start(state: Process['state'], options: ProcessOptions = {}): Promise<Process> {
    const process = new Process(this, options);
    process.state = state;
    this.#processes.push(process);
    await eventually(() => process.counts > 0, 'the process has counted');
    return process;
  }

  async pass(ms: number): Promise<void> {
    for (let passedMs = 0; passedMs < ms; passedMs += STEP_MS) {
      const running = this.#processes.filter(({ state }) => state !== 'frozen');
      const before = running.map(({ counts }) => counts);
      for (let stepMs = 0; stepMs < STEP_MS; stepMs += 100) {
        this.wallMs += 100;
        for (const { time } of running) time.advance(100);
      }
      await eventually(() => running.every(({ counts }, at) => counts > before[at]), 'all have counted');
    }
  }
}

const sharesOf = (...processes: Process[]): number[] => processes.map(({ share }) => share);

for (const name of ['nuthatch', 'redis'] as const) {
  describe(`the shares of busy processes on ${name}`, skipFor(name === 'redis' && missingRedis()), () => {
    let server: TestServer;
    let admin: Connection;
    beforeAll(async () => {
      server = (await (name === 'redis' ? startRedis() : startNuthatch())) as TestServer;
      admin = new Connection({ port: server.port, deadlineMs: 30_000 });
      await admin.ready();
    });
    afterAll(async () => {
      admin?.close();
      await server?.stop();
    });

    test('idle and frozen processes leave the limit to those that have hits or a running load', async (t) => {
      const fleet = new Fleet(t, server.port);
      const [hitting, loading] = [await fleet.start('hitting'), await fleet.start('idle')];
      const [idle, frozen] = [await fleet.start('hitting'), await fleet.start('hitting')];
      const permit = await loading.group.enter('key', new LoadPriority(false));
      t.onTestFinished(() => permit.end());
      await fleet.pass(6_000);
      assert.deepEqual(sharesOf(hitting, loading, idle, frozen), [15, 15, 15, 15]);
      idle.state = 'idle';
      frozen.state = 'frozen';
      await fleet.pass(24_000);
      assert.deepEqual(sharesOf(hitting, loading, idle), [30, 30, 15]);
      const periods = await admin.call(['PUBSUB', 'CHANNELS', `${fleet.channel}:busy:*`]);
      assert.ok((periods as unknown[]).length <= 8, 'the subscriptions to past periods have ended');

      frozen.state = 'hitting';
      await fleet.pass(4_000);
      await eventually(() => sharesOf(hitting, loading, idle, frozen).join() === '20,20,15,20');
    });

    test('a process that thaws during an outage gives up the share that it had when it was alone', async (t) => {
      const fleet = new Fleet(t, server.port);
      const process = await fleet.start('hitting');
      await fleet.start('idle');
      await fleet.pass(20_000);
      process.servers.follow([], () => undefined);
      await process.load();
      assert.equal(process.share, CAP, 'a busy process keeps its share without a server');
      fleet.wallMs += 60_000;
      await process.load();
      assert.equal(process.share, CAP / 2);
    });

    test('the first process that wakes does not take the whole limit at once', async (t) => {
      const fleet = new Fleet(t, server.port);
      const first = await fleet.start('idle');
      await fleet.start('idle');
      await fleet.pass(20_000);
      const { counts } = first;
      await first.load();
      first.time.advance(0);
      await eventually(() => first.counts > counts, 'it has counted');
      assert.equal(first.share, CAP / 2);
      first.time.advance(300);
      await eventually(() => first.share === CAP, 'it has the whole limit');
    });

    test('processes whose clocks differ count each other', async (t) => {
      const fleet = new Fleet(t, server.port);
      const processes = [];
      for (const skewMs of [0, 3_600_000, -60_000]) processes.push(await fleet.start('hitting', { skewMs }));
      await fleet.pass(20_000);
      assert.deepEqual(sharesOf(...processes), [20, 20, 20]);
    });

    test('a process with a released library always counts as busy, and counts every process', async (t) => {
      const fleet = new Fleet(t, server.port);
      const released = new Connection({ port: server.port, deadlineMs: 30_000 });
      t.onTestFinished(() => released.close());
      await released.ready();
      await released.subscribe(fleet.channel);
      const process = await fleet.start('hitting');
      await fleet.start('idle');
      await fleet.pass(20_000);
      assert.equal(process.share, CAP / 2);
      assert.equal(((await admin.call(['PUBSUB', 'NUMSUB', fleet.channel])) as unknown[])[1], 3);
    });

    if (name === 'redis')
      test('a process that may not report its activity counts as busy', async (t) => {
        const fleet = new Fleet(t, server.port);
        const user = (username: string, ...rules: string[]) =>
          admin.call(['ACL', 'SETUSER', username, 'on', '>secret', '+@all', ...rules]);
        await user('one-channel', `&${fleet.channel}`);
        await user('no-unsubscribe', '&*', '-unsubscribe');
        const processes = [await fleet.start('hitting')];
        for (const username of ['one-channel', 'no-unsubscribe'])
          processes.push(await fleet.start('hitting', { username }));
        await fleet.pass(40_000);
        assert.deepEqual(sharesOf(...processes), [20, 20, 20]);
      });
  });
}
