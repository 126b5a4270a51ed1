import { Kysely, PostgresDialect } from 'kysely';
import { jsonArrayFrom, jsonObjectFrom } from 'kysely/helpers/postgres';
import pg from 'pg';

/** @type {import('../differential/queries.js').OpenOrm} */
export async function open(config, track) {
  const db = new Kysely({ dialect: new PostgresDialect({ pool: track(new pg.Pool(config)) }) });
  const from = (table, source = db) => source.selectFrom(table).selectAll(table);
  const keyed = {
    row: ({ user }) => from('users').where('id', '=', user).executeTakeFirst(),
    list: ({ post }) =>
      from('posts')
        .where('id', 'in', [post, post + 1])
        .orderBy('id')
        .execute(),
    view: ({ user }) => from('profiles').where('id', '=', user).execute(),
    policy: ({ team }) => from('notes').where('team_id', '=', team).orderBy('id').execute(),
    join: ({ user }) =>
      from('teams')
        .innerJoin('memberships', 'team_id', 'id')
        .where('user_id', '=', user)
        .orderBy('id')
        .execute(),
    relations: ({ post }) =>
      from('posts')
        .select((eb) => [
          jsonObjectFrom(from('users', eb).whereRef('users.id', '=', 'posts.user_id')).as('user'),
          jsonArrayFrom(from('comments', eb).whereRef('post_id', '=', 'posts.id').orderBy('id')).as(
            'comments',
          ),
        ])
        .where('id', '=', post)
        .execute(),
    count: ({ user }) =>
      db.selectFrom('events').select(db.fn.countAll().as('count')).where('user_id', '=', user).execute(),
    transaction: ({ post }) =>
      db
        .transaction()
        .setIsolationLevel('repeatable read')
        .execute(async (tx) => {
          const found = await from('posts', tx).where('id', '=', post).executeTakeFirst();
          return [
            found,
            await from('users', tx)
              .where('id', '=', found?.user_id ?? 0)
              .execute(),
          ];
        }),
  };
  const wide = { range: () => from('teams').where('score', '>', 50).orderBy('id').execute() };
  return { loaders: { keyed, wide }, close: () => db.destroy() };
}
