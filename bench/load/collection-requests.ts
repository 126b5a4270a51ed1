/** Requests for hashes, sets and sorted sets, whose members and values have 12 bytes. */
import { encodeRequest } from '../../test/harness/frames.js';
import type { SeededRandom } from '../random.js';
import type { Batch, RequestSource } from './requests.js';

const TAPE_REQUESTS = 64_000;

/** Each function returns the requests for one member of the nth collection. `drawn` is a random number. */
export const collectionRequests = {
  HSET: (n, member, drawn) => [['HSET', `hash:${n}`, member, memberText(drawn)]],
  HGET: (n, member) => [['HGET', `hash:${n}`, member]],
  HGETALL: (n) => [['HGETALL', `hash:${n}`]],
  SADD: (n, member) => [['SADD', `set:${n}`, member]],
  'SADD and SREM of a new member': (n, _, drawn) =>
    ['SADD', 'SREM'].map((name) => [name, `set:${n}`, memberText(drawn)]),
  SISMEMBER: (n, member) => [['SISMEMBER', `set:${n}`, member]],
  ZADD: (n, member, drawn) => [['ZADD', `sorted:${n}`, String(drawn), member]],
  ZRANGE: (n) => [['ZRANGE', `sorted:${n}`, '0', '-1']],
} satisfies Record<string, (n: number, member: string, drawn: number) => string[][]>;

export interface CollectionTraffic {
  readonly command: keyof typeof collectionRequests;
  readonly members: number;
}

export function memberText(number: number): string {
  return `m:${String(number).padStart(10, '0')}`;
}

/** Returns random requests for the members of `keys` collections, without end. */
export function collectionTape(
  { command, members }: CollectionTraffic,
  keys: number,
  pipeline: number,
  random: SeededRandom,
): RequestSource {
  const requests: string[][] = [];
  while (requests.length < TAPE_REQUESTS) {
    const drawn = members + random.below(1e9);
    requests.push(
      ...collectionRequests[command](random.below(keys), memberText(random.below(members)), drawn),
    );
  }
  const batches: Batch[] = [];
  for (let i = 0; i + pipeline <= requests.length; i += pipeline) {
    const encoded = requests.slice(i, i + pipeline).map((words) => encodeRequest(words));
    batches.push({ bytes: Buffer.concat(encoded), requests: pipeline });
  }
  let at = 0;
  return { next: () => batches[at++ % batches.length] };
}
