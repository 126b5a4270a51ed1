/** Runs the conformance suite on Redis and Valkey. */
import { installed, missingRedis } from '../harness/servers.js';
import { isFullRun } from '../harness/test-size.js';
import { testEngine } from './conformance.js';
import { startRedisWorld } from './redis-world.js';

export interface RedisWay {
  readonly make: () => Parameters<typeof startRedisWorld>[1];
  readonly tracks: boolean;
}

/**
 * @param ways The ways to connect, keyed by the name that appears in the titles of the tests. The usual run tries only the
 *   first one on Valkey.
 */
export function testOnRedis(ways: Readonly<Record<string, RedisWay>>): void {
  for (const program of ['redis-server', 'valkey-server']) {
    // Valkey is tested only where it is installed.
    if (program === 'valkey-server' && !installed(program)) continue;
    const skip = program === 'redis-server' && missingRedis('6.2');
    const count = program === 'valkey-server' && !isFullRun ? 1 : undefined;
    for (const [name, { make, tracks }] of Object.entries(ways).slice(0, count)) {
      const start = () => startRedisWorld(program, make());
      const traits = { freesOnClose: false, readsPlainly: false, tracks, confirmsHits: tracks };
      testEngine(`${program}, ${name}`, start, traits, skip);
    }
  }
}
