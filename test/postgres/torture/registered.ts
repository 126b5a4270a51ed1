/** Lets `nuthatch/register` track the caching pools of a process, with the follower that the loaders of that process use. */
import type pg from 'pg';
import type { FollowedCache } from '#src/postgres/index.js';
import { watchPg } from '#src/postgres/register/pg-watch.js';
import { Registration } from '#src/postgres/register/registration.js';
import { type CachingPools, FUNCTIONS } from './queries.js';

/** The clients of the second pool count as single ones, as if they belonged to the pool of an ORM. All other pools stay as they are. */
export function registeredPools<V>(followed: FollowedCache<V>, url: string): CachingPools {
  const registration = new Registration({
    NUTHATCH_URL: 'unused',
    NUTHATCH_POSTGRES_URL: url,
    NUTHATCH_OPTIONS: JSON.stringify({ prefix: '', functions: FUNCTIONS }),
  });
  registration.followerOf = () => followed as FollowedCache;
  let pools: readonly pg.Pool[] = [];
  watchPg({
    onCopy: (type) => registration.onCopy(type),
    onConnect: (client, pool) =>
      pool && pools.includes(pool)
        ? registration.onConnect(client, pool === pools[0] ? pool : undefined)
        : undefined,
    onOtherSocket() {},
  });
  return (create) => {
    pools = [create(), create()];
    return pools;
  };
}
