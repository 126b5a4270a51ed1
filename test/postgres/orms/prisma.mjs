import { PrismaPg } from '@prisma/adapter-pg';
import { PrismaClient } from '@prisma/client';
import pg from 'pg';

const orderBy = { id: 'asc' };
const include = { team: true, posts: { orderBy } };
/** The defaults are too short for a busy machine. */
const transactionOptions = { maxWait: 60_000, timeout: 60_000 };

/** @type {import('../differential/queries.js').OpenOrm} */
export async function open(config, track) {
  const pool = track(new pg.Pool(config));
  const db = new PrismaClient({ adapter: new PrismaPg(pool), transactionOptions });
  const keyed = {
    row: ({ user }) => db.users.findUnique({ where: { id: user } }),
    byText: ({ email }) => db.users.findFirst({ where: { email }, orderBy }),
    list: ({ post }) => db.posts.findMany({ where: { id: { in: [post, post + 1] } }, orderBy }),
    compositeKey: ({ team, user }) =>
      db.memberships.findUnique({ where: { team_id_user_id: { team_id: team, user_id: user } } }),
    relations: ({ user }) =>
      db.users.findUnique({ where: { id: user }, include, relationLoadStrategy: 'query' }),
    joinedRelations: ({ user }) =>
      db.users.findUnique({ where: { id: user }, include, relationLoadStrategy: 'join' }),
    fluent: ({ post }) => db.posts.findUnique({ where: { id: post } }).user(),
    byParent: ({ team }) => db.posts.findMany({ where: { user: { team_id: team } }, orderBy }),
    byChild: ({ post }) => db.users.findMany({ where: { posts: { some: { id: post } } } }),
    count: ({ team }) => db.users.count({ where: { team_id: team } }),
    parallel: ({ user, team }) =>
      Promise.all([
        db.teams.findFirst({ where: { id: team } }),
        db.users.findUnique({ where: { id: user } }),
      ]),
    countOfRelation: ({ user }) => db.users.findFirst({ where: { id: user }, include: { _count: true } }),
    transaction: ({ post }) =>
      db.$transaction(async (tx) => {
        const found = await tx.posts.findUnique({ where: { id: post } });
        return [found, await tx.users.findUnique({ where: { id: found?.user_id ?? 0 } })];
      }),
    batchTransaction: ({ user, team }) =>
      db.$transaction(
        [db.users.findUnique({ where: { id: user } }), db.teams.findUnique({ where: { id: team } })],
        { isolationLevel: 'RepeatableRead' },
      ),
  };
  const wide = {
    groups: () => db.users.groupBy({ by: 'team_id', _sum: { score: true }, orderBy: { team_id: 'asc' } }),
  };
  return { loaders: { keyed, wide }, close: () => db.$disconnect().then(() => pool.end()) };
}
