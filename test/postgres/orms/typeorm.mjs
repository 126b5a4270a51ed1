import { DataSource, EntitySchema, In, MoreThan } from 'typeorm';

const key = { type: 'int', primary: true };
const int = { type: 'int', nullable: true };
const parent = (target, name) => ({ type: 'many-to-one', target, joinColumn: { name } });
const entities = [
  { name: 'teams', columns: { id: key, owner_id: int, score: int } },
  {
    name: 'users',
    columns: { id: key, team_id: int, boss_id: int, email: { type: 'varchar' }, score: int },
    relations: {
      team: parent('teams', 'team_id'),
      posts: { type: 'one-to-many', target: 'posts', inverseSide: 'user' },
    },
  },
  {
    name: 'posts',
    columns: { id: key, user_id: int, score: int },
    relations: { user: parent('users', 'user_id') },
  },
  { name: 'memberships', columns: { team_id: key, user_id: key, score: int } },
].map((options) => new EntitySchema(options));
const order = { id: 'ASC' };

/** @type {import('../differential/queries.js').OpenOrm} */
export async function open({ connectionString, max }, track) {
  const source = await new DataSource({
    type: 'postgres',
    url: connectionString,
    poolSize: max,
    entities,
  }).initialize();
  track(source.driver.master);
  const db = source.manager;
  const keyed = {
    row: ({ user }) => db.findOneBy('users', { id: user }),
    list: ({ post }) => db.find('posts', { where: { id: In([post, post + 1]) }, order }),
    compositeKey: ({ team, user }) => db.findOneBy('memberships', { team_id: team, user_id: user }),
    joinedRelations: ({ user }) =>
      db.findOne('users', {
        where: { id: user },
        relations: { team: true, posts: true },
        order: { posts: order },
      }),
    relations: ({ post }) =>
      db.find('posts', { where: { id: post }, relations: { user: true }, relationLoadStrategy: 'query' }),
    byParent: ({ team }) => db.find('posts', { where: { user: { team_id: team } }, order }),
    page: ({ team }) => db.findAndCount('users', { where: { team_id: team }, order, take: 3 }),
    exists: ({ email }) => db.existsBy('users', { email }),
    transaction: ({ post }) =>
      db.transaction('REPEATABLE READ', async (tx) => {
        const found = await tx.findOneBy('posts', { id: post });
        return [found, await tx.findOneBy('users', { id: found?.user_id ?? 0 })];
      }),
  };
  const wide = { range: () => db.countBy('posts', { score: MoreThan(50) }) };
  return { loaders: { keyed, wide }, close: () => source.destroy() };
}
