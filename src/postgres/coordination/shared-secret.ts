/**
 * Passes the reader's secret (catalog/sealing.ts) to the other processes, so that it needs no set-up and is stored nowhere.
 *
 *   a process ──a random key, as a message in PostgreSQL's log──> the reader
 *   a process <──the secret, sealed with that key, under NAME:pg1-secret:ID in the cache── the reader
 *
 * The key never reaches the cache. Without a login to the database, nobody can therefore open an answer, forge one, or ask for one.
 * A successor keeps the secret. It ends with the last process, after which all values are invalidated anyway.
 */
import { type Backoff, DoublingPauses } from '../../base/index.js';
import { pause, type TimeSource } from '../../engines/index.js';
import { Secret } from '../catalog/sealing.js';
import type { Database } from '../database/database-port.js';
import type { FollowerServices } from './follower-services.js';
import { retryPauses } from './retries.js';

/** The prefix of a request in the log. */
export const SECRET_REQUEST = 'nuthatch_secret';

const BOX = 'secret';
/** The answer normally takes milliseconds. If the log is held up for longer than this, the request is sent again. */
const MAX_ANSWER_MS = 10_000;
const MAX_LOOK_MS = 250;
const [FIRST_RETRY_MS, MAX_RETRY_MS] = [250, 10_000];

/** What it takes to ask for a secret. */
export interface SecretRequest {
  readonly database: Pick<Database, 'emitMessage'>;
  readonly time: TimeSource;
  /** Reads the key `NAME:pg1-RECORD`. */
  read(record: string): Promise<string | undefined>;
  /** The request is given up once this returns false. */
  isWanted(): boolean;
}

export class SharedSecret {
  readonly #services: FollowerServices;
  readonly #pauses: Backoff;
  #asking: { readonly id: string; readonly done: Promise<void>; retryMs: number } | undefined;

  constructor(services: FollowerServices) {
    this.#services = services;
    this.#pauses = retryPauses(FIRST_RETRY_MS, MAX_RETRY_MS, services.now());
  }

  /** It resolves when the latest attempt has ended. */
  get asking(): Promise<void> | undefined {
    return this.#asking?.done;
  }

  /** Tries to replace the secret of this process by the one with an announced ID. It never rejects. */
  obtain(id: string): Promise<void> {
    const { now } = this.#services;
    if (this.#asking?.id !== id) this.#pauses.reset();
    else if (now() < this.#asking.retryMs) return this.#asking.done;
    const done = this.#ask(id).then(() => {
      asking.retryMs = now() + this.#pauses.nextMs();
    });
    const asking = { id, done, retryMs: Number.POSITIVE_INFINITY };
    this.#asking = asking;
    return done;
  }

  async #ask(id: string): Promise<void> {
    const { database, time, keys, now } = this.#services;
    const endMs = now() + MAX_ANSWER_MS;
    const secret = await askForSecret({
      database,
      time,
      read: (record) => keys.record(record),
      isWanted: () => keys.latest?.secret === id && now() < endMs,
    }).catch(() => undefined);
    if (secret?.id === id && keys.latest?.secret === id) this.#services.secret = secret;
  }
}

/** Resolves to the secret of the reader, or to undefined if that is no longer wanted. */
export async function askForSecret({
  database,
  time,
  read,
  isWanted,
}: SecretRequest): Promise<Secret | undefined> {
  const key = new Secret();
  await database.emitMessage(SECRET_REQUEST, key.bytes.toString('base64'));
  const pauses = new DoublingPauses(1, MAX_LOOK_MS);
  while (isWanted()) {
    const bytes = key.boxFor(BOX).open((await read(recordOf(key))) ?? '');
    if (bytes !== undefined) return new Secret(bytes);
    await pause(time, pauses.nextMs(), false);
  }
  return undefined;
}

/** The reader calls this with the content of each request. If the answer is lost, the process asks again. */
export function answerRequest({ keys }: FollowerServices, secret: Secret, content: string): void {
  const key = new Secret(Buffer.from(content, 'base64'));
  keys.storeRecord(recordOf(key), key.boxFor(BOX).seal(secret.bytes), { ttl: '1m' }).catch(() => {});
}

function recordOf(key: Secret): string {
  return `secret:${key.id}`;
}
