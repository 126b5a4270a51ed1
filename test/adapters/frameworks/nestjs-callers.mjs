// One of the two NestJS processes in which test/adapters/adapters.long.test.ts counts loads. For each message with the options
// of a cache, it starts 100 calls of wrap. No load finishes before the parent says that all callers have started.
import { once } from 'node:events';
import { NestFactory } from '@nestjs/core';
import { CACHE_MANAGER, NuthatchModule } from 'nuthatch/nestjs';

for (;;) {
  const next = once(process, 'message');
  process.send('ready');
  const [storage] = await next;
  const cacheModule = NuthatchModule.forRoot({ ...storage, deadline: '10s', waitTimeout: '1m' });
  const app = await NestFactory.createApplicationContext(cacheModule, { logger: false });
  const allStarted = once(process, 'message');
  let loads = 0;
  const load = async () => {
    loads++;
    await allStarted;
    return process.pid;
  };
  const manager = app.get(CACHE_MANAGER);
  const calls = Array.from({ length: 100 }, () => manager.wrap('report', load));
  // This read is answered after those of the calls.
  await manager.ttl('report');
  process.send('started');
  const [values] = await Promise.all([Promise.all(calls), allStarted]);
  await app.close();
  process.send({ loads, values });
}
