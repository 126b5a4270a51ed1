/**
 * Checks that a server really pushes invalidations. Some managed services and proxies accept CLIENT TRACKING without doing
 * that. The probe creates and deletes a key of its own, which has the name of a tag, so that scans and the `invalidate` event
 * ignore it.
 */
import { textSlot } from '../../../base/index.js';
import type { Reply } from '../../../resp/index.js';
import { PING } from '../../changes/heartbeat.js';
import { callSoon } from '../../changes/hit-confirmer.js';
import type { Argument } from '../../connection/command-encoder.js';
import type { Connection } from '../../connection/connection.js';
import type { ServerGreeting } from '../../connection/connection-event.js';
import { replyToString } from '../../connection/reply-text.js';
import { ClientError } from '../../errors/errors.js';
import { shortLivedTag, tagName } from '../../keys/tag-names.pure.js';

/** The key expires by itself if the connection breaks before it is deleted. */
const TTL_MS = 1_000;
const DEADLINE_MS = 1_000;
/** One name in 16,384 is in a given slot, so this many attempts practically always find one. */
const MAX_ATTEMPTS = 500_000;

export class PushProbe {
  readonly #connection: Connection;
  readonly #firstName: string;
  #name: string | undefined;
  #hasArrived = false;
  /** The greeting of a replica that has since become a primary. */
  #promoted: ServerGreeting | undefined;

  /** @param prefix The `prefix` option of the cache, to which the user's permissions may be limited. */
  constructor(connection: Connection, prefix: string) {
    this.#connection = connection;
    this.#firstName = tagName(prefix, shortLivedTag('\0probe'));
  }

  /** Call this with the keys of each invalidation. Returns true if it concerns only the probe. */
  pushed(keys: Reply<string> | undefined): boolean {
    if (!Array.isArray(keys) || this.#name === undefined || !keys.includes(this.#name)) return false;
    this.#hasArrived = true;
    return keys.length === 1;
  }

  /**
   * Checks that the change of a tracked key is pushed before the reply to a later command. All commands are queued
   * synchronously. The promise rejects if the server does not execute them.
   *
   * @param slot In a cluster, pass a slot of the node.
   * @param onPassed Called before any later reply is handled.
   */
  async run(slot: number | undefined, isOptIn: boolean, onPassed: () => void): Promise<void> {
    const { server } = this.#connection;
    // A replica would refuse the writes, which would make the connection look for a new primary.
    if (slot === undefined && server?.role === 'replica' && server !== this.#promoted) {
      if (await this.#ask(['ROLE'], namesPrimary)) this.#promoted = server;
      throw new ClientError('UNSUPPORTED_SERVER', 'It is a replica.');
    }
    const name = this.#begin(slot);
    await Promise.all([
      isOptIn && this.#ask(['CLIENT', 'CACHING', 'YES'], ignore),
      this.#ask(['GET', name], ignore),
      this.#ask(['SET', name, '', 'PX', TTL_MS], ignore),
      this.#ask(['UNLINK', name], () => this.#hasArrived && onPassed()),
    ]);
  }

  /**
   * Checks a connection that tracks a whole prefix. The server sends such pushes only after the replies, so this takes
   * another round trip. It resolves to true if the push is missing, and rejects if the server does not execute the commands.
   */
  async missesBroadcast(): Promise<boolean> {
    const { mode, role } = this.#connection.server ?? {};
    if (role !== 'master') return false;
    const slot = mode === 'cluster' ? await this.#ask(['CLUSTER', 'NODES'], firstOwnSlot) : undefined;
    const name = this.#begin(slot);
    await this.#ask(['SET', name, '', 'PX', TTL_MS], ignore);
    await this.#ask(['UNLINK', name], ignore);
    return this.#ask(PING, () => !this.#hasArrived);
  }

  #begin(slot: number | undefined): string {
    this.#hasArrived = false;
    this.#name = slot === undefined ? this.#firstName : this.#nameInSlot(slot);
    return this.#name;
  }

  #nameInSlot(slot: number): string {
    let suffix = 0;
    while (suffix < MAX_ATTEMPTS && textSlot(this.#firstName + suffix) !== slot) suffix++;
    return this.#firstName + suffix;
  }

  #ask<R>(command: readonly Argument[], take: (reply: Reply<string>) => R): Promise<R> {
    return callSoon(this.#connection, command, DEADLINE_MS, take);
  }
}

/** Returns true if this is the reply of a primary to ROLE. */
export function namesPrimary(reply: Reply<unknown>): boolean {
  return Array.isArray(reply) && reply[0] === 'master';
}

function firstOwnSlot(nodes: Reply<string>): number {
  return Number(/myself.* connected (\d+)/.exec(replyToString(nodes))?.[1] ?? 0);
}

function ignore(): void {}
