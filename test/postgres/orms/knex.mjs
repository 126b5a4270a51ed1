import knex from 'knex';
import pg from 'pg';

/** @type {import('../differential/queries.js').OpenOrm} */
export async function open(config, track) {
  const pool = track(new pg.Pool(config));
  const db = knex({ client: 'pg', connectionPool: pool });
  const keyed = {
    row: ({ user }) => db('users').where({ id: user }).first(),
    either: ({ user, email }) => db('users').where({ id: user }).orWhere({ email }).orderBy('id'),
    compositeKey: ({ team, user }) => db('memberships').where({ team_id: team, user_id: user }),
    partitions: ({ user }) =>
      db('events')
        .whereIn('user_id', [user, user + 1])
        .orderBy('id'),
    join: ({ post }) =>
      db('comments as c')
        .leftJoin('users as u', 'u.id', 'c.user_id')
        .select('c.*', 'email')
        .where({ post_id: post })
        .orderBy('c.id'),
    subquery: ({ user }) =>
      db('teams')
        .whereIn('id', db('memberships').select('team_id').where({ user_id: user }))
        .orderBy('id'),
    parallel: ({ team }) =>
      Promise.all([db('teams').where({ id: team }), db('users').where({ team_id: team }).count()]),
    transaction: ({ post }) =>
      db.transaction(
        async (tx) => {
          const found = await tx('posts').where({ id: post }).first();
          return [found, await tx('users').where({ id: found?.user_id ?? 0 })];
        },
        { isolationLevel: 'repeatable read' },
      ),
  };
  const wide = { sum: () => db('events').sum('score') };
  return { loaders: { keyed, wide }, close: () => db.destroy().then(() => pool.end()) };
}
