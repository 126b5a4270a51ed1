/** Tries to get a wrong answer from the application with the cache. The twin uses the same database without the cache. */
import { inLanes, type Side } from './side.js';
import type { Subject } from './traffic.js';

/** All writers change the same item and the same user, so that each one's reads race with the others' writes. */
const SUBJECT: Subject = { item: 0, group: 0, user: 0, isSignedIn: true };

/** Each kind of change has a writer, which alternates between the processes. After each write, it reads its page from both at once. */
export async function race({ judge, ports }: Side, writesEach: number): Promise<void> {
  const writer = async (change: string, first: number): Promise<void> => {
    for (let n = first; n < first + writesEach; n++) {
      await judge.write(ports[n % 2], change, SUBJECT);
      await Promise.all(ports.map((port) => judge.read(port, judge.mix.changes[change].page, SUBJECT)));
    }
  };
  await Promise.all(Object.keys(judge.mix.changes).map(writer));
}

export async function checkpoint(
  side: Side,
  twinPort: number,
  pages: readonly [page: string, Subject][],
): Promise<void> {
  await side.becomeQuiet();
  await inLanes(pages, 2, ([page, subject]) => side.judge.compare(side.ports, twinPort, page, subject));
}

/** Makes the cache stale on purpose: the twin writes while PostgreSQL's log does not reach the reader. */
export async function sabotage({ deployment, judge, ports }: Side, twinPort: number): Promise<void> {
  const [[change, { page }]] = Object.entries(judge.mix.changes);
  for (const port of [...ports, ...ports]) await judge.read(port, page, SUBJECT);
  const senders = await deployment.postgres.sql('SELECT pid FROM pg_stat_replication');
  for (const { pid } of senders) process.kill(pid, 'SIGSTOP');
  try {
    await judge.write(twinPort, change, SUBJECT);
    await judge.compare(ports, twinPort, page, SUBJECT);
  } finally {
    for (const { pid } of senders) process.kill(pid, 'SIGCONT');
  }
}
