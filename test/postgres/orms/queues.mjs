import { Logger, makeWorkerUtils, run } from 'graphile-worker';
import { PgBoss } from 'pg-boss';

const AsyncFunction = (async () => {}).constructor;
const logger = new Logger(() => () => {});

/** Each starts a worker with the guide's line for its queue. The result adds a job through connections that are not tracked. */
export const queues = {
  async 'graphile-worker'(line, pool, connectionString, job) {
    const producer = await makeWorkerUtils({ connectionString, logger });
    const quietly = (options) => run({ ...options, logger, noHandleSignals: true });
    const runner = await new AsyncFunction('run', 'pool', 'taskList', `${line}\nreturn runner;`)(
      quietly,
      pool,
      { job },
    );
    return {
      add: () => producer.addJob('job'),
      stop: () => Promise.all([runner.stop(), producer.release()]),
    };
  },
  async 'pg-boss'(line, pool, connectionString, job) {
    const boss = await new AsyncFunction('PgBoss', 'pool', `${line}\nreturn boss;`)(PgBoss, pool);
    await boss.start();
    await boss.createQueue('job');
    const producer = await new PgBoss({ connectionString }).start();
    const worker = await boss.work('job', { pollingIntervalSeconds: 60 }, job);
    return {
      add: () => producer.send('job').then(() => boss.notifyWorker(worker)),
      stop: () => Promise.all([boss.stop(), producer.stop()]),
    };
  },
};
