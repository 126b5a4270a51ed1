/**
 * Stops a node at its start if the rest of its cluster uses another version of the bus protocol. An operator who restarts
 * one machine after another would otherwise lose all keys, because no restarted node could get its copy back. A few stray
 * nodes of another version stop nobody, as long as more nodes of this version answer.
 */
import type { Bus } from '../../../bus/bus.js';
import { JoinError } from '../../join-error.js';

const MAX_ASKED = 16;
/** The start is delayed by this much if too few nodes answer. */
const ANSWER_MS = 500;

/** @param addresses The bus addresses of the other nodes. */
export async function checkVersions(bus: Pick<Bus, 'greet'>, addresses: readonly string[]): Promise<void> {
  const asked = addresses.slice(0, MAX_ASKED);
  const others: string[] = [];
  let same = 0;
  await new Promise<void>((resolve) => {
    const greetings = asked.map(async (address) => {
      const problem = await bus.greet(address, ANSWER_MS);
      if (problem?.code === 'version') others.push(address);
      else if (problem === undefined && ++same > asked.length / 2) resolve();
    });
    void Promise.all(greetings).then(() => resolve());
  });
  if (others.length === 0 || same > others.length) return;
  throw new JoinError(
    `This node cannot join the nodes at ${others.sort().join(', ')}, because their version of Nuthatch uses another protocol between nodes. ` +
      'These two versions cannot be upgraded or rolled back one machine at a time, so restart no other node. ' +
      'Start the previous version here again, with the same data directory. Then follow the upgrade steps in CHANGELOG.md.',
  );
}
