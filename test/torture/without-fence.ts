/** A defect on purpose, which the torture must find: every fill of this process is accepted. */
import type { Engine } from '#src/engines/drivers/engine.js';
import { MemoryDriver } from '#src/engines/drivers/memory/memory-driver.js';
import { NuthatchDriver } from '#src/engines/drivers/nuthatch/nuthatch-driver.js';
import { RedisDriver } from '#src/engines/drivers/redis/redis-driver.js';

export function removeFence(): void {
  const drivers: Engine[] = [MemoryDriver.prototype, NuthatchDriver.prototype, RedisDriver.prototype];
  for (const driver of drivers)
    driver.fill = async function (this: Engine, key, _token, payload, deadlineMs) {
      await this.put(key, payload, deadlineMs);
      return true;
    };
}
