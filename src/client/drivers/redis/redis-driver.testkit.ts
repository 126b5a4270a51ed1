/** An engine for Redis over a server that does what a test says. */
import assert from 'node:assert/strict';
import { type FakePeer, FakeServer, ManualTime } from '../../connection/fake-server.testkit.js';
import { jsonSerializer } from '../../values/serializer.js';
import { type Engine, returnAnswer } from '../engine.js';
import { notingHost } from '../engine-host.testkit.js';
import { createRedisDriver } from './connect-redis.js';
import type { LuaScript } from './lua/lua-script.js';
import { readScript } from './lua/read.js';

export interface Stage {
  readonly server: FakeServer;
  readonly engine: Engine;
  readonly peer: FakePeer;
  readonly time: ManualTime;
  readonly told: string[];
  /** Since when the server was said to be sound, each time. */
  readonly soundMs: number[];
}

export const SWAPS = ['LATENCY', 'HISTOGRAM', 'swapdb'];
export const WAIT = '*2\r\n$4\r\nwait\r\n:4000\r\n';
export const MISS = '*1\r\n$4\r\nmiss\r\n';
export const hit = (json: string): string =>
  `*4\r\n$3\r\nhit\r\n$${json.length}\r\n${json}\r\n:100\r\n:0\r\n`;
/** The push that invalidates a key. */
export const invalidate = (key: string): string =>
  `>2\r\n$10\r\ninvalidate\r\n*1\r\n$${key.length}\r\n${key}\r\n`;

/** An engine over a server that does what the test says, and `answer`s to CLIENT TRACKING. `isDirect`: see `FoundServer`. */
export async function withEngine(
  tracks: boolean,
  body: (stage: Stage) => Promise<void>,
  leaseMs = 5_000,
  answer = '+OK',
  isDirect = false,
): Promise<void> {
  const server = await FakeServer.start();
  const time = new ManualTime();
  const told: string[] = [];
  const soundMs: number[] = [];
  const engine = createRedisDriver(
    { port: server.port, time },
    { serializer: jsonSerializer, leaseMs, tracks },
    { ...notingHost(told, soundMs), ...{ onTrackingRefused: ({ message }: Error) => told.push(message) } },
    { kind: 'valkey', version: '8.1.0', mode: 'standalone', isDirect },
  );
  try {
    const ready = engine.ready();
    const peer = await server.peer();
    await peer.greet();
    await tracked(peer, tracks, answer);
    await ready;
    // What stands behind the grant in the stream.
    const before = engine.read('before', 'look', 200, returnAnswer);
    await called(peer, readScript, 'before');
    peer.write(MISS);
    await before;
    if (answer === '+OK') assert.deepEqual(told.splice(0), ['reachable 0', 'ticket']);
    await body({ server, engine, peer, time, told, soundMs });
  } finally {
    engine.close();
    await server.stop();
  }
}

/** Answers CLIENT TRACKING, which the engine sends over every new connection. */
export async function tracked(peer: FakePeer, tracks: boolean, answer = '+OK'): Promise<void> {
  assert.deepEqual(await peer.request(), ['CLIENT', 'TRACKING', 'ON', ...(tracks ? [] : ['OPTIN'])]);
  peer.write(`${answer}\r\n`);
  if (!tracks) return;
  assert.deepEqual(await peer.request(), SWAPS);
  peer.write('%0\r\n');
}

/** Scripts that were sent as text, by the connection. */
const known = new WeakMap<FakePeer, Set<LuaScript>>();

/** The next command is a script over the key, as text if it is the first time or the server has `forgotten` it; returns its arguments. */
export async function called(
  peer: FakePeer,
  script: LuaScript,
  key: string,
  forgotten = false,
): Promise<string[]> {
  const scripts = known.get(peer) ?? new Set();
  const by = forgotten || !scripts.has(script) ? 'EVAL' : 'EVALSHA';
  known.set(peer, scripts.add(script));
  const [command, text, keys, first, ...args] = await scriptCall(peer);
  assert.deepEqual([command, text, keys, first], [by, by === 'EVAL' ? script.source : script.hash, '1', key]);
  return args;
}

/** A value without a header, about which the script has to be asked. */
export const PLAIN = '$1\r\n1\r\n';

/** The next call of a script. Reads that come before do not learn enough, and not what time it is. */
async function scriptCall(peer: FakePeer): Promise<string[]> {
  for (;;) {
    const words = await peer.request();
    if (words[0] === 'GET') peer.write(PLAIN);
    else if (words[0] === 'TIME') peer.write('-ERR unknown\r\n');
    else return words;
  }
}
