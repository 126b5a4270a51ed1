import { and, eq, inArray, relations } from 'drizzle-orm';
import { drizzle } from 'drizzle-orm/node-postgres';
import { integer, pgTable, varchar } from 'drizzle-orm/pg-core';
import pg from 'pg';

const teams = pgTable('teams', { id: integer(), owner_id: integer(), score: integer() });
const users = pgTable('users', {
  id: integer(),
  team_id: integer(),
  boss_id: integer(),
  email: varchar(),
  score: integer(),
});
const posts = pgTable('posts', { id: integer(), user_id: integer(), score: integer() });
const memberships = pgTable('memberships', { team_id: integer(), user_id: integer(), score: integer() });
const schema = {
  teams,
  users,
  posts,
  ofUsers: relations(users, ({ one, many }) => ({
    team: one(teams, { fields: [users.team_id], references: [teams.id] }),
    posts: many(posts),
  })),
  ofPosts: relations(posts, ({ one }) => ({
    user: one(users, { fields: [posts.user_id], references: [users.id] }),
  })),
};

/** @type {import('../differential/queries.js').OpenOrm} */
export async function open(config, track) {
  const pool = track(new pg.Pool(config));
  const db = drizzle(pool, { schema });
  const keyed = {
    row: ({ user }) => db.select().from(users).where(eq(users.id, user)),
    prepared: ({ email }) =>
      db.select().from(users).where(eq(users.email, email)).orderBy(users.id).prepare('by_email').execute(),
    list: ({ post }) =>
      db
        .select()
        .from(posts)
        .where(inArray(posts.id, [post, post + 1]))
        .orderBy(posts.id),
    compositeKey: ({ team, user }) =>
      db
        .select()
        .from(memberships)
        .where(and(eq(memberships.team_id, team), eq(memberships.user_id, user))),
    join: ({ user }) =>
      db.select().from(users).leftJoin(teams, eq(teams.id, users.team_id)).where(eq(users.id, user)),
    relations: ({ user }) =>
      db.query.users.findFirst({
        where: eq(users.id, user),
        with: { team: true, posts: { orderBy: posts.id, limit: 3 } },
      }),
    nested: ({ post }) =>
      db.query.posts.findFirst({ where: eq(posts.id, post), with: { user: { with: { team: true } } } }),
    count: ({ team }) => db.$count(users, eq(users.team_id, team)),
    transaction: ({ post }) =>
      db.transaction(
        async (tx) => {
          const [found] = await tx.select().from(posts).where(eq(posts.id, post));
          return [
            found,
            await tx.transaction((inner) =>
              inner
                .select()
                .from(users)
                .where(eq(users.id, found?.user_id ?? 0)),
            ),
          ];
        },
        { isolationLevel: 'repeatable read' },
      ),
  };
  const wide = {
    page: () => db.query.posts.findMany({ with: { user: true }, orderBy: [posts.score, posts.id], limit: 3 }),
  };
  return { loaders: { keyed, wide }, close: () => pool.end() };
}
