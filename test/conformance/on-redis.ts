/** Runs the suite of engines over Redis and Valkey. */
import { installed, missingRedis } from '../harness/servers.js';
import { testEngine } from './conformance.js';
import { startRedisWorld } from './redis-world.js';

export interface RedisWay {
  readonly make: () => Parameters<typeof startRedisWorld>[1];
  readonly tracks: boolean;
}

/** By name of the connection. */
export function testOnRedis(ways: Readonly<Record<string, RedisWay>>): void {
  for (const program of ['redis-server', 'valkey-server']) {
    // Valkey is tested only where it is installed.
    if (program === 'valkey-server' && !installed(program)) continue;
    const skip = program === 'redis-server' && missingRedis('6.2');
    for (const [name, { make, tracks }] of Object.entries(ways)) {
      const start = () => startRedisWorld(program, make());
      testEngine(`${program}, ${name}`, start, { freesOnClose: false, readsPlainly: false, tracks }, skip);
    }
  }
}
