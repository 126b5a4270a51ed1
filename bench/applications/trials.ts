/** Tries to get a wrong answer from the shop with the cache. The twin uses the same database without the cache. */
import { inLanes, type Side } from './side.js';
import type { Change, Page, Subject } from './traffic.js';

const PAGE_OF: Record<Change, Page> = {
  price: 'product',
  description: 'product',
  cart: 'cart',
  profile: 'account',
};
/** All writers change the same product and the same customer, so that each one's reads race with the others' writes. */
const SUBJECT: Subject = { product: 0, category: 0, customer: 0, isSignedIn: true };

/** Four writers alternate between the processes. After each write, they read its page from both at once. */
export async function race({ judge, ports }: Side, writesEach: number): Promise<void> {
  const writer = async (change: Change, first: number): Promise<void> => {
    for (let n = first; n < first + writesEach; n++) {
      await judge.write(ports[n % 2], change, SUBJECT);
      await Promise.all(ports.map((port) => judge.read(port, PAGE_OF[change], SUBJECT)));
    }
  };
  await Promise.all((Object.keys(PAGE_OF) as Change[]).map(writer));
}

export async function checkpoint(
  side: Side,
  twinPort: number,
  pages: readonly [Page, Subject][],
): Promise<void> {
  await side.becomeQuiet();
  await inLanes(pages, 2, ([page, subject]) => side.judge.compare(side.ports, twinPort, page, subject));
}

/** Makes the cache stale on purpose: the twin writes while PostgreSQL's log does not reach the reader. */
export async function sabotage({ deployment, judge, ports }: Side, twinPort: number): Promise<void> {
  for (const port of [...ports, ...ports]) await judge.read(port, 'account', SUBJECT);
  const senders = await deployment.postgres.sql('SELECT pid FROM pg_stat_replication');
  for (const { pid } of senders) process.kill(pid, 'SIGSTOP');
  try {
    await judge.write(twinPort, 'profile', SUBJECT);
    await judge.compare(ports, twinPort, 'account', SUBJECT);
  } finally {
    for (const { pid } of senders) process.kill(pid, 'SIGCONT');
  }
}
