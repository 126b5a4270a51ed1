/** Connects a Redis driver to a fake server whose replies the test controls. */

import assert from 'node:assert/strict';
import { vi } from 'vitest';
import { ALL_VALUES } from '../../changes/interest.testkit.js';
import { type FakePeer, FakeServer, ManualTime } from '../../connection/fake-server.testkit.js';
import { jsonSerializer } from '../../values/serializer.js';
import { type Engine, returnAnswer } from '../engine.js';
import { recordingListener } from '../recording-listener.testkit.js';
import { createRedisDriver } from './connect-redis.js';
import type { LuaScript } from './lua/lua-script.js';
import { readScript } from './lua/read.js';
import { PushProbe } from './push-probe.js';

export interface Stage {
  readonly server: FakeServer;
  readonly driver: Engine;
  readonly peer: FakePeer;
  readonly time: ManualTime;
  readonly told: string[];
  /** The `sinceMs` of each call of `onTrusted`. */
  readonly trustedSinceMs: number[];
}

export const SWAPS = ['LATENCY', 'HISTOGRAM', 'swapdb'];
export const WAIT = '*2\r\n$4\r\nwait\r\n:4000\r\n';
export const MISS = '*1\r\n$4\r\nmiss\r\n';
export const hit = (json: string): string =>
  `*4\r\n$3\r\nhit\r\n$${json.length}\r\n${json}\r\n:100\r\n:0\r\n`;
/** Returns the push that invalidates a key. */
export const invalidate = (key: string): string =>
  `>2\r\n$10\r\ninvalidate\r\n*1\r\n$${key.length}\r\n${key}\r\n`;

interface StageOptions {
  readonly tracks: boolean;
  readonly leaseMs?: number;
  /** The server's reply to CLIENT TRACKING. */
  readonly trackingReply?: string;
  /** True if there is no proxy in front of the server. */
  readonly isDirect?: boolean;
}

/** Runs `body` with a driver that is connected to a fake server. Its probe passes at once, and is tested on real servers. */
export async function withDriver(
  { tracks, leaseMs = 5_000, trackingReply: answer = '+OK', isDirect = false }: StageOptions,
  body: (stage: Stage) => Promise<void>,
): Promise<void> {
  const probe = vi
    .spyOn(PushProbe.prototype, 'run')
    .mockImplementation(async (_slot, _isOptIn, pass) => pass());
  const server = await FakeServer.start();
  const time = new ManualTime();
  const told: string[] = [];
  const trustedSinceMs: number[] = [];
  const driver = createRedisDriver(
    { port: server.port, time },
    // The check of the history is tested on real servers too.
    { serializer: jsonSerializer, leaseMs, keepAfterFailover: true, near: tracks ? ALL_VALUES : undefined },
    {
      ...recordingListener(told, trustedSinceMs),
      ...{ onTrackingRefused: ({ message }: Error) => told.push(message) },
    },
    { kind: 'valkey', version: '8.1.0', mode: 'standalone', isDirect },
  );
  try {
    const ready = driver.ready();
    const peer = await server.peer();
    await peer.greet();
    await tracked(peer, tracks, answer);
    await ready;
    // Once this read is answered, the earlier reply to CLIENT TRACKING has been processed too.
    const before = driver.read('before', 'look', 200, returnAnswer);
    await called(peer, readScript, 'before');
    peer.write(MISS);
    await before;
    if (answer === '+OK') assert.deepEqual(told.splice(0), ['reachable 0', 'stamp']);
    await body({ server, driver, peer, time, told, trustedSinceMs });
  } finally {
    probe.mockRestore();
    driver.close();
    await server.stop();
  }
}

/** Replies to CLIENT TRACKING, which the driver sends on every new connection. */
export async function tracked(peer: FakePeer, tracks: boolean, answer = '+OK'): Promise<void> {
  assert.deepEqual(await peer.request(), ['CLIENT', 'TRACKING', 'ON', ...(tracks ? [] : ['OPTIN'])]);
  peer.write(`${answer}\r\n`);
  if (!tracks) return;
  assert.deepEqual(await peer.request(), SWAPS);
  peer.write('%0\r\n');
}

/** The scripts whose source each connection has already sent. */
const known = new WeakMap<FakePeer, Set<LuaScript>>();

/**
 * Asserts that the next command runs this script on this key, and returns its arguments. The command must be EVAL the
 * first time and after the server has `forgotten` the script, and EVALSHA otherwise.
 */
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

/** A value without a header, which makes the driver fall back to the read script. */
export const PLAIN = '$1\r\n1\r\n';

/** Returns the next script call. Any GET or TIME before it receives a reply that makes the driver use the script. */
async function scriptCall(peer: FakePeer): Promise<string[]> {
  for (;;) {
    const words = await peer.request();
    if (words[0] === 'GET') peer.write(PLAIN);
    else if (words[0] === 'TIME') peer.write('-ERR unknown\r\n');
    else return words;
  }
}
