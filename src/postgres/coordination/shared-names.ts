/**
 * Passes the rows of the NameMap from one process to the others. They have the version that was announced before they were read, so
 * they are at least as new as that. Their JSON is part of the stored format `pg1`. It is sealed, because it has the source code of
 * functions, which can contain passwords.
 */
import type { Secret } from '../catalog/sealing.js';
import type { FollowerServices } from './follower-services.js';
import { SharedRecord } from './shared-record.js';

/** Even if it cannot be compressed, a part stays below the lowest limit that a server can have for a value. */
const PART_BYTES = 512 * 1024;

export class SharedNames {
  readonly #services: FollowerServices;
  readonly #secret: Secret;
  readonly #record: SharedRecord;

  constructor(services: FollowerServices) {
    this.#services = services;
    this.#record = new SharedRecord(services, 'names2', services.secret.boxFor('names'));
    this.#secret = services.secret;
  }

  /** Resolves to the result of `reachQuery`, or to undefined if that is no longer wanted. */
  async obtain(announcedVersion: string, isWanted: () => boolean): Promise<string | undefined> {
    const version = this.versionOf(announcedVersion);
    let text: string | undefined;
    await this.#record.obtain({
      fetch: async () => {
        text = await this.#fetch(version).catch(() => undefined);
        return text !== undefined || !isWanted();
      },
      produce: async () => {
        text = await this.#services.database.reach();
        if (isWanted()) await this.#store(version, text);
      },
    });
    return text;
  }

  /** A copy of a database can announce the same version. This is public so that a mutant can override it. */
  versionOf(announcedVersion: string): string {
    return this.#secret.digestOf(`${this.#services.primary} ${announcedVersion}`);
  }

  async #fetch(version: string): Promise<string | undefined> {
    const index = await this.#record.index();
    if (index?.version !== version) return undefined;
    const parts = await Promise.all(index.ids.map((_, at) => this.#record.part(index, at)));
    const text = String(Buffer.concat(parts));
    return this.#secret.digestOf(text) === index.ids[0] ? text : undefined;
  }

  /** The ID of each part is the digest of the whole text. */
  #store(version: string, text: string): Promise<void> {
    const bytes = Buffer.from(text);
    const ids = new Array<string>(Math.ceil(bytes.length / PART_BYTES)).fill(this.#secret.digestOf(text));
    return this.#record.store({ version, ids }, (at) =>
      bytes.subarray(at * PART_BYTES, (at + 1) * PART_BYTES),
    );
  }
}
