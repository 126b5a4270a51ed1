/** Accepts what the application passes to `track`. */

import type { Client, Pool } from 'pg';
import { shown } from '../../adapters/index.js';
import { ClientError } from '../../client/index.js';
import { ClientGroup } from './client-group.js';
import { describeMissing, missingInClient, missingInPool } from './pg-internals.js';
import { TrackedClient } from './tracked-client.js';
import { TrackedPool } from './tracked-pool.js';
import type { TrackedSource } from './tracked-source.js';

const groupsByOwner = new WeakMap<object, Map<string, ClientGroup>>();

/**
 * Changes a pool or a client in place, unless it is already tracked.
 *
 * @param owner Single clients share their options only with those of the same owner.
 * @throws {ClientError} `ARGUMENT` if `target` is neither a pool nor a client of the package `pg`.
 */
export function sourceOf(target: object, owner: object, isCached: boolean): TrackedSource {
  const { connect, query, prependListener, totalCount, connection } = (target ?? {}) as Partial<
    Pool & Client
  >;
  const isOfPg = [connect, query, prependListener].every((method) => typeof method === 'function');
  if (isOfPg && typeof totalCount === 'number') {
    checkField(missingInPool(target as Pool));
    return TrackedPool.of(target);
  }
  if (isOfPg && typeof connection?.parse === 'function') {
    checkField(missingInClient(target as Client));
    const groups = groupsByOwner.get(owner) ?? new Map<string, ClientGroup>();
    groupsByOwner.set(owner, groups);
    const source = TrackedClient.of(target)?.source ?? ClientGroup.join(target as Client, isCached, groups);
    // Another owner, such as nuthatch/register, may have tracked the client first.
    if (source instanceof ClientGroup && !groups.has(source.key)) groups.set(source.key, source);
    return source;
  }
  // A string is probably a URL, which may contain a password.
  const given = typeof target === 'string' ? 'a string' : shown(target);
  throw new ClientError(
    'ARGUMENT',
    `track expects a pool of the package pg, or one of its clients, but received ${given}. Call it as followed.track(new pg.Pool(options)), and pass the result to your ORM. With another driver, use the dependsOn option instead.`,
  );
}

/** Returns true if the pool of an ORM seems to have stalled. See `ClientGroup.isStalled`. */
export function hasStalledClients(owner: object): boolean {
  return [...(groupsByOwner.get(owner)?.values() ?? [])].some((group) => group.isStalled());
}

function checkField(missing: string | undefined): void {
  if (missing !== undefined) throw new ClientError('ARGUMENT', describeMissing(missing));
}
