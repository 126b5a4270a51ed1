import { readDirectly } from '../../../data-cache.js';

/** Reads a key repeatedly, and replies whether it has become hot. Only a hot key has its outcome before the read is awaited. */
export async function POST() {
  for (let i = 0; i < 100; i++) await readDirectly('direct');
  let outcome;
  const read = readDirectly('direct', { onOutcome: (reported) => (outcome = reported) });
  const isHot = outcome === 'near';
  await read;
  return Response.json(isHot);
}
