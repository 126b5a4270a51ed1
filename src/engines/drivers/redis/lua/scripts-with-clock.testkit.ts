/**
 * Runs the scripts with a clock that the test controls. The scripts are patched to take the current time from their
 * last argument. The fake clock lies far in the future, so the server never expires a key. Instead, expired keys are
 * deleted when the test advances the clock.
 */
import assert from 'node:assert/strict';
import type { Reply } from '../../../../resp/index.js';
import type { Argument } from '../../../connection/command-encoder.js';
import type { Connection } from '../../../connection/connection.js';
import { utf8Text } from '../../../connection/string-decoders.js';
import { PATIENCE_MS } from '../redis-server.testkit.js';
import { changeTagScript, openTagScript } from '../tags/tag-scripts.js';
import { beginWriteScript } from './begin-write.js';
import { failScript } from './fail.js';
import { fillScript } from './fill.js';
import { watchScript } from './lease-time-left.js';
import { type LuaScript, luaScript } from './lua-script.js';
import { markStaleScript } from './mark-stale.js';
import { putScript } from './put.js';
import { readScript } from './read.js';
import { removeScript } from './remove.js';
import { renewScript } from './renew.js';
import { revokeScript } from './revoke.js';

const TEXT = { decode: utf8Text, deadlineMs: PATIENCE_MS };
const UNTAGGED_PUT = 5;
/** A time in the year 2100, so that no key expires by itself. */
export const START_MS = 4_102_444_800_000;

export const scripts = {
  read: readScript,
  watch: watchScript,
  fill: fillScript,
  fail: failScript,
  renew: renewScript,
  revoke: revokeScript,
  markStale: markStaleScript,
  beginWrite: beginWriteScript,
  put: putScript,
  remove: removeScript,
  openTag: openTagScript,
  changeTag: changeTagScript,
};

function replaced(text: string, part: string, by: string): string {
  assert.ok(text.includes(part), `the script says ${part}`);
  return text.replaceAll(part, by);
}

function inTime(script: LuaScript): LuaScript {
  const ask = "redis.call('PTTL', key)";
  const compute =
    "(function () local e = redis.call('PEXPIRETIME', key) return e < 0 and e or e - tonumber(ARGV[#ARGV]) end)()";
  const clock = 'clock[1] * 1000 + math.floor(clock[2] / 1000)';
  const inWholeMs = script.source.replace('clock[2] % 1000', '0');
  return luaScript(replaced(replaced(inWholeMs, clock, 'tonumber(ARGV[#ARGV])'), ask, compute));
}

const timed = Object.fromEntries(
  Object.entries(scripts).map(([name, script]) => [name, inTime(script)]),
) as Record<keyof typeof scripts, LuaScript>;

/** Removes the number that identifies the load in progress from a reply of the read script. It has a test of its own. */
export function withoutHolder(reply: Reply<string>): Reply<string> {
  if (!Array.isArray(reply)) return reply;
  return reply[0] === 'wait' ? reply.slice(0, 2) : reply[0] === 'stale' ? reply.slice(0, 5) : reply;
}

export class ScriptsWithClock {
  readonly connection: Connection;
  nowMs = START_MS;

  constructor(connection: Connection) {
    this.connection = connection;
  }

  /** Runs a script, and resolves to its reply with all bulk strings decoded. */
  async run(name: keyof typeof scripts, key: string, ...args: Argument[]): Promise<Reply<string>> {
    // Tests may omit the last argument of `put`, which is the tag header.
    const all = name === 'put' && args.length === UNTAGGED_PUT ? [...args, ''] : args;
    const reply = await this.connection.call(['EVAL', timed[name].source, 1, key, ...all, this.nowMs], TEXT);
    // test/model/expired-model.ts tests the proof at the end of a `refresh` reply.
    if (Array.isArray(reply) && reply[0] === 'refresh') return reply.slice(0, 5);
    // A `load` reply ends with the real time of the server. test/redis/plain-leases.long.test.ts depends on that.
    return Array.isArray(reply) && reply[0] === 'load' ? reply.slice(0, 3) : reply;
  }

  /** Returns the source of a patched script, which takes the time as its last argument. */
  source(name: keyof typeof scripts): string {
    return timed[name].source;
  }

  async read(key: string, mode = 'lease', token = 't', leaseMs = 5_000): Promise<Reply<string>> {
    return withoutHolder(await this.run('read', key, mode, token, leaseMs));
  }

  fill(key: string, token: string, value: string, ttl = 0, fresh = 0, load = 0, absent = 0, tagHeader = '') {
    return this.run('fill', key, token, value, ttl, fresh, load, absent, tagHeader);
  }

  /** Sends a plain command, as an unrelated client would. */
  call(...args: Argument[]): Promise<Reply<string>> {
    return this.connection.call(args, TEXT);
  }

  /** Advances the clock, and deletes those of the given keys that have expired. */
  async pass(ms: number, ...keys: string[]): Promise<void> {
    this.nowMs += ms;
    for (const key of keys) {
      const end = (await this.call('PEXPIRETIME', key)) as number;
      if (end >= 0 && end < this.nowMs) await this.call('DEL', key);
    }
  }
}
