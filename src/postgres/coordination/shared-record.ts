/**
 * Passes the result of a costly query from one process to the others. A record takes these keys of the format `pg1`:
 *
 *   NAME:pg1-RECORD         the index, which has the version of the record and the ID of each part
 *   NAME:pg1-RECORD:N       the ID of a part, a space, and its content, compressed, possibly sealed, and in Base64
 *   NAME:pg1-turn:RECORD    exists while a process is asking PostgreSQL
 *
 * Each version overwrites the previous one, so nothing accumulates. A part that is missing, damaged or of another version makes the record
 * count as missing. One process then asks PostgreSQL, and stores it again. If the cache cannot keep it, the processes ask one after another.
 */
import { deflateSync, inflateSync } from 'node:zlib';
import { pause } from '../../engines/index.js';
import type { Box } from '../catalog/sealing.js';
import type { FollowerServices } from './follower-services.js';
import { retryPauses } from './retries.js';

/** A larger record is not shared. */
const MAX_PARTS = 256;
const MAX_PART_BYTES = 64 * 1024 ** 2;
/** The turn of a process that has died ends after this time. */
const TURN_MS = 3_000;
/** The pauses between two looks at the cache, while another process has the turn. */
const [FIRST_LOOK_MS, MAX_LOOK_MS] = [10, 1_000];

export interface RecordIndex {
  readonly version: string;
  /** Parts with the same ID have the same content. An ID has no spaces. */
  readonly ids: readonly string[];
}

/** How a process gets the version of a record that it needs. */
export interface Need {
  /** Looks in the cache, and resolves to false if the record is still needed. */
  fetch(): Promise<boolean>;
  /** Asks PostgreSQL, and stores the result. */
  produce(): Promise<void>;
}

export class SharedRecord {
  readonly #services: FollowerServices;
  readonly #name: string;
  readonly #box: Box | undefined;

  /** @param box It seals the parts. */
  constructor(services: FollowerServices, name: 'descriptions' | 'names2', box?: Box) {
    this.#box = box;
    this.#services = services;
    this.#name = name;
  }

  async obtain({ fetch, produce }: Need): Promise<void> {
    const { keys, time, now } = this.#services;
    const pauses = retryPauses(FIRST_LOOK_MS, MAX_LOOK_MS, now());
    while (!(await fetch())) {
      // A cache that refuses writes must not keep a process from asking PostgreSQL.
      const hasTurn = await keys.takeTurn(this.#name, TURN_MS).catch(() => true);
      // The previous turn may have ended since the last look.
      if (hasTurn) return this.#inTurn(async () => ((await fetch()) ? undefined : produce()));
      await pause(time, pauses.nextMs(), false);
    }
  }

  async index(): Promise<RecordIndex | undefined> {
    const text = await this.#services.keys.record(this.#name).catch(() => undefined);
    const [version, ...ids] = text?.split(' ') ?? [];
    return ids.length > 0 && ids.length <= MAX_PARTS ? { version, ids } : undefined;
  }

  /** @throws If the part is missing, damaged or of another version. */
  async part({ ids }: RecordIndex, at: number): Promise<Buffer> {
    const [id, content = ''] = (await this.#services.keys.record(`${this.#name}:${at}`))?.split(' ') ?? [];
    const bytes = this.#box === undefined ? Buffer.from(content, 'base64') : this.#box.open(content);
    if (id !== ids[at] || bytes === undefined)
      throw new Error(`The cache lacks part ${at} of the record ${this.#name}.`);
    return inflateSync(bytes, { maxOutputLength: MAX_PART_BYTES });
  }

  /**
   * Stores one part at a time, so that other work goes on in between. It never rejects, because the others can ask PostgreSQL.
   *
   * @param stored The parts that this index lists are not written again.
   */
  async store(
    { version, ids }: RecordIndex,
    contentOf: (at: number) => string | Buffer,
    stored?: RecordIndex,
  ): Promise<void> {
    const { keys } = this.#services;
    if (ids.length > MAX_PARTS) return;
    try {
      for (const [at, id] of ids.entries())
        if (id !== stored?.ids[at])
          await keys.storeRecord(`${this.#name}:${at}`, `${id} ${this.#encode(deflateSync(contentOf(at)))}`);
      await keys.storeRecord(this.#name, [version, ...ids].join(' '));
    } catch {}
  }

  #encode(bytes: Buffer): string {
    return this.#box?.seal(bytes) ?? bytes.toString('base64');
  }

  async #inTurn(work: () => Promise<void>): Promise<void> {
    const { keys, time } = this.#services;
    const renew = (): void => {
      keys.renewTurn(this.#name, TURN_MS).catch(() => {});
      renewal = time.later(renew, TURN_MS / 3, false);
    };
    let renewal = time.later(renew, TURN_MS / 3, false);
    try {
      await work();
    } finally {
      renewal.cancel();
      keys.endTurn(this.#name).catch(() => {});
    }
  }
}
