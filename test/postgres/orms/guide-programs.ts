/**
 * A small application for each row of the table of ORMs in docs/guide/postgres.md. The code that connects the ORM to Nuthatch
 * comes from that row. Each program checks followed loaders and cached queries. A loader returns the ORM's query as it is, which for
 * most of them is lazy. Where a row gives advice, its program also shows what goes wrong without it.
 */

export interface GuideProgram {
  /** The package whose version the row states. */
  readonly package: string;
  readonly usesStandby?: true;
  /** True if the program closes its ORM, so that the process must exit by itself. */
  readonly closesItself?: true;
  /**
   * Returns the source, which may use `assert`, `pg` and the exports of guide-check.mts and cached-check.mts.
   *
   * @param guide Returns the code in the row that begins with `start`.
   */
  source(guide: (start: string) => string): string;
}

const POOL = 'const pool = new pg.Pool({ connectionString: url });';
const POST =
  '{ id: number; user_id: number; title: string; created: Date; meta: object; views: string; body: Buffer }';
const KNEX_QUERIES = `(db) => {
  const posts = (through = db) => through<${POST}>('public.posts');
  return {
    reads: {
      byKey: () => posts().where({ id: 1 }).first(),
      list: () => posts().whereIn('id', [2, 3, 4]).orderBy('id').limit(2),
      relation: () => posts().join('users', 'users.id', 'user_id').where('posts.id', 1).select('title', 'name'),
      count: () => posts().where({ user_id: 1 }).count(),
    },
    writes: {
      single: (title) => posts().where({ id: 1 }).update({ title }),
      transaction: (title) => db.transaction((tx) => posts(tx).where({ id: 1 }).update({ title })),
    },
  };
}`;

/** The client of Prisma 7 is generated from this schema. */
export const PRISMA_SCHEMA = `
  generator client {
    provider            = "prisma-client"
    output              = "generated"
    importFileExtension = "js"
  }
  datasource db {
    provider = "postgresql"
  }
  model users {
    id    Int     @id
    name  String
    posts posts[]
  }
  model posts {
    id      Int      @id
    user_id Int
    user    users    @relation(fields: [user_id], references: [id])
    title   String
    created DateTime @db.Timestamptz
    meta    Json
    views   BigInt
    body    Bytes
  }`;

/** The programs by the first cell of their row. */
export const PROGRAMS: Readonly<Record<string, GuideProgram>> = {
  'Drizzle 0.45': {
    package: 'drizzle-orm',
    source: (guide) => `
      import { eq, inArray, relations } from 'drizzle-orm';
      import { drizzle } from 'drizzle-orm/node-postgres';
      import { bigint, customType, integer, jsonb, pgTable, text, timestamp } from 'drizzle-orm/pg-core';
      const users = pgTable('users', { id: integer().primaryKey(), name: text().notNull() });
      const posts = pgTable('posts', {
        id: integer().primaryKey(), user_id: integer().notNull(), title: text().notNull(), created: timestamp({ withTimezone: true }),
        meta: jsonb(), views: bigint({ mode: 'bigint' }), body: customType<{ data: Buffer }>({ dataType: () => 'bytea' })(),
      });
      const ofPosts = relations(posts, ({ one }) => ({ user: one(users, { fields: [posts.user_id], references: [users.id] }) }));
      const schema = { users, posts, ofPosts };
      const open = (followed: Tracking) => {
        ${POOL}
        return ${guide('drizzle(')};
      };
      const db = open(followed);
      await check((key, id) => followed.getOrLoad(key, () => db.query.users.findFirst({ where: eq(users.id, id) })));

      await checkQueries(open, (db) => ({
        reads: {
          byKey: () => db.query.posts.findFirst({ where: eq(posts.id, 1) }),
          list: () => db.select().from(posts).where(inArray(posts.id, [2, 3, 4])).orderBy(posts.id).limit(2),
          relation: () => db.query.posts.findFirst({ where: eq(posts.id, 1), with: { user: true } }),
          count: () => db.$count(posts, eq(posts.user_id, 1)),
        },
        writes: {
          single: (title) => db.update(posts).set({ title }).where(eq(posts.id, 1)),
          transaction: (title) => db.transaction(async (tx) => tx.update(posts).set({ title }).where(eq(posts.id, 1))),
        },
      }));`,
  },

  'Prisma 7': {
    package: '@prisma/client',
    source: (guide) => `
      import { PrismaPg } from '@prisma/adapter-pg';
      import { PrismaClient } from './generated/client.js';
      const open = (followed: Tracking) => {
        ${POOL}
        return ${guide('new PrismaClient(')};
      };
      const db = open(followed);
      await check((key, id) => followed.getOrLoad(key, () => db.users.${guide('findFirst')}({ where: { id } })));

      await checkQueries(open, (db) => ({
        reads: {
          byKey: () => db.posts.findUnique({ where: { id: 1 } }),
          list: () => db.posts.findMany({ where: { id: { in: [2, 3, 4] } }, orderBy: { id: 'asc' }, take: 2 }),
          relation: () => db.posts.findFirst({ where: { id: 1 }, include: { user: true } }),
          count: () => db.posts.count({ where: { user_id: 1 } }),
        },
        writes: {
          single: (title) => db.posts.update({ where: { id: 1 }, data: { title } }),
          transaction: (title) => db.$transaction((tx) => tx.posts.update({ where: { id: 1 }, data: { title } })),
        },
      }));

      const find = (id: number) => followed.getOrLoad(id, () => db.users.${guide('findUnique')}({ where: { id } }));
      await Promise.all([find(1), find(2)]);
      await rename('users', 2, 'Cy');
      assert.equal((await find(2))?.name, 'Cy');`,
  },

  'Prisma 8': {
    package: '@prisma/orm-postgres',
    source: (guide) => `
      import { setTimeout as sleep } from 'node:timers/promises';
      import { defineContract, postgres15, postgresDriver } from '@prisma/orm-postgres/contract-builder';
      import postgres from '@prisma/orm-postgres/runtime';
      const contract = defineContract({ requiredCapabilities: [...postgres15, ...postgresDriver] }, ({ field, model, rel, type }) => {
        const User = model('User', {
          fields: { id: field.column(type.Int()).id(), name: field.column(type.String()) },
        }).sql({ table: 'users' });
        const Post = model('Post', {
          fields: {
            id: field.column(type.Int()).id(), user_id: field.column(type.Int()), title: field.column(type.String()),
            created: field.column(type.TimestamptzJsDate()), meta: field.column(type.Jsonb()), views: field.column(type.BigInt()),
            body: field.column(type.Bytes()),
          },
          relations: { user: rel.belongsTo(User, { from: 'user_id', to: 'id' }) },
        }).sql({ table: 'posts' });
        return { models: { User, Post } };
      });
      const open = (followed: Tracking) => {
        ${POOL}
        return ${guide('postgres(')};
      };
      const db = open(followed);
      await db.orm.public.User.first();
      // Prisma checks a connection with an empty statement once it has been idle for a second.
      await sleep(1100);
      await check((key, id) => followed.getOrLoad(key, () => db.orm.public.User.first({ id })));
      // The result of all() has the method then, but is no promise.
      const list = () => db.orm.public.User.where({ id: 1 }).all();
      const name = await followed.getOrLoad('list', list).then(([user]) => user.name);
      const typed = await followed.part<{ name: string }[]>('typed:').getOrLoad('list', list);
      const byId = () => list().then(([user]) => new Map([[user.id, user]]));
      const [batched] = await followed.getOrLoadMany([1], byId);
      assert.deepEqual([name, typed[0].name, batched?.name, warnings], ['Grace', 'Grace', 'Grace', []]);

      await checkQueries(open, (db) => {
        const { Post } = db.orm.public;
        return {
          reads: {
            byKey: () => Post.first({ id: 1 }),
            list: () => Post.where((post) => post.id.in([2, 3, 4])).orderBy((post) => post.id.asc()).limit(2).all(),
            relation: () => Post.include('user').first({ id: 1 }),
            count: () => Post.where({ user_id: 1 }).aggregate((all) => ({ posts: all.count() })),
          },
          writes: {
            single: (title) => Post.where({ id: 1 }).updateFirst({ title }),
            transaction: (title) => db.transaction((tx) => tx.orm.public.Post.where({ id: 1 }).updateFirst({ title })),
          },
        };
      });

      const unused = open(followed);
      await checkWarning((key, id) => followed.getOrLoad(key, () => unused.orm.public.User.first({ id })), /pg_class/);`,
  },

  'Kysely 0.29': {
    package: 'kysely',
    source: (guide) => `
      import { Kysely, PostgresDialect } from 'kysely';
      const open = (followed: Tracking) => {
        ${POOL}
        return new Kysely<{ users: { id: number; name: string }; posts: ${POST} }>({ dialect: ${guide('new PostgresDialect(')} });
      };
      const db = open(followed);
      await check((key, id) =>
        followed.getOrLoad(key, () => db.selectFrom('users').selectAll().where('id', '=', id).executeTakeFirst()));

      await checkQueries(open, (db) => {
        const posts = db.selectFrom('posts');
        return {
          reads: {
            byKey: () => posts.selectAll().where('id', '=', 1).executeTakeFirst(),
            list: () => posts.selectAll().where('id', 'in', [2, 3, 4]).orderBy('id').limit(2).execute(),
            relation: () => posts.innerJoin('users', 'users.id', 'user_id').select(['title', 'name']).where('posts.id', '=', 1).execute(),
            count: () => posts.select(db.fn.countAll().as('posts')).where('user_id', '=', 1).execute(),
          },
          writes: {
            single: (title) => db.updateTable('posts').set({ title }).where('id', '=', 1).execute(),
            transaction: (title) => db.transaction().execute((tx) => tx.updateTable('posts').set({ title }).where('id', '=', 1).execute()),
          },
        };
      });`,
  },

  'Knex 3.3': {
    package: 'knex',
    source: (guide) => `
      import knex from 'knex';
      type User = { id: number; name: string };
      const open = (followed: Tracking) => {
        const pool = new pg.Pool({ connectionString: url, ${guide('onConnect:')} });
        return ${guide('knex(')};
      };
      const db = open(followed);
      await check((key, id) => followed.getOrLoad(key, () => db<User>('users').where({ id }).first()), 'billing.users');
      await checkQueries(open, ${KNEX_QUERIES});

      const ignoring = knex({
        client: 'pg',
        connectionPool: new pg.Pool({ connectionString: url }),
        ${guide('searchPath')}: ['billing'],
        pool: { ${guide('afterCreate')}: () => assert.fail('Knex now calls afterCreate.') },
      });
      assert.equal((await ignoring<User>('users').where({ id: 2 }).first())?.name, 'Bob of public.users');`,
  },

  'Knex 3.2 and older': {
    package: 'knex-3.2',
    closesItself: true,
    source: (guide) => `
      import knex from 'knex-3.2';
      const open = (followed: Tracking) => {
        const { pool } = { ${guide('pool:')} };
        return knex({ client: 'pg', connection: url, pool: { ...pool, min: 0, max: 3 } });
      };
      const db = open(followed);
      await check((key, id) => followed.getOrLoad(key, () => db<{ id: number; name: string }>('users').where({ id }).first()));
      await checkBusyPool(async (id) => [
        await db('posts').where({ id }).first('title'),
        await db.transaction((tx) => tx('posts').join('users', 'users.id', 'user_id').where('posts.id', id).first('name')),
      ]);
      const openInFramework = (followed: Tracking) => {
        const db = knex({ client: 'pg', connection: url, pool: { min: 0, max: 3 } });
        ${guide('db.client')};
        return db;
      };
      await db.destroy();
      for (const way of [open, openInFramework])
        for (const one of await checkQueries(way, ${KNEX_QUERIES})) await one.destroy();`,
  },

  'TypeORM 1': {
    package: 'typeorm',
    usesStandby: true,
    source: (guide) => `
      import { DataSource, type DataSourceOptions, EntitySchema, In } from 'typeorm';
      ${guide('import ')};
      const User = new EntitySchema<{ id: number; name: string }>({
        name: 'users',
        columns: { id: { type: 'int', primary: true }, name: { type: 'text' } },
      });
      const Post = new EntitySchema<${POST} & { user: object }>({
        name: 'posts',
        columns: {
          id: { type: 'int', primary: true }, user_id: { type: 'int' }, title: { type: 'text' }, created: { type: 'timestamptz' },
          meta: { type: 'jsonb' }, views: { type: 'bigint' }, body: { type: 'bytea' },
        },
        relations: { user: { type: 'many-to-one', target: 'users', joinColumn: { name: 'user_id' } } },
      });
      const single: DataSourceOptions = { type: 'postgres', entities: [User, Post], url };
      const replicated: DataSourceOptions = {
        type: 'postgres',
        entities: [User],
        ${guide('replication')}: { master: { url }, slaves: [{ url: standbyUrl }] },
      };
      const open = async (followed: Tracking, options: DataSourceOptions = single) => {
        const dataSource = await new DataSource(options).${guide('initialize()')};
        ${guide('const ')};
        return dataSource;
      };
      const readFrom = (source: DataSource) => (key: string, id: number) =>
        followed.getOrLoad(key, () => source.manager.findOneBy(User, { id }));
      // guide-check.mts lists the standby in ${guide('replicas')}.
      for (const [options, isStandby] of [[single, false], [replicated, true]] as const) {
        const dataSource = await open(followed, options);
        const query = dataSource.createQueryBuilder(User, 'u').select('pg_is_in_recovery()', 'isStandby');
        assert.deepEqual(await query.getRawOne(), { isStandby });
        await check(readFrom(dataSource));
        await rename('users', 1, 'Ada of public.users');
        await rename('users', 2, 'Bob of public.users');
      }

      await checkQueries(open, ({ manager }) => ({
        reads: {
          byKey: () => manager.findOneBy(Post, { id: 1 }),
          list: () => manager.find(Post, { where: { id: In([2, 3, 4]) }, order: { id: 'ASC' }, take: 2 }),
          relation: () => manager.findOne(Post, { where: { id: 1 }, relations: { user: true } }),
          count: () => manager.countBy(Post, { user_id: 1 }),
        },
        writes: {
          single: (title) => manager.update(Post, { id: 1 }, { title }),
          transaction: (title) => manager.transaction((tx) => tx.save(Post, { id: 1, title })),
        },
      }));

      const withoutSlaves = await new DataSource(replicated).initialize();
      followed.track((withoutSlaves.driver as PostgresDriver).master);
      await checkWarning(readFrom(withoutSlaves), /track/);`,
  },

  'MikroORM 7': {
    package: '@mikro-orm/postgresql',
    source: (guide) => `
      import { defineEntity, MikroORM, p } from '@mikro-orm/postgresql';
      const User = defineEntity({ name: 'User', tableName: 'users', properties: { id: p.integer().primary(), name: p.text() } });
      const Post = defineEntity({
        name: 'Post',
        tableName: 'posts',
        properties: {
          id: p.integer().primary(), user: () => p.manyToOne(User), title: p.text(), created: p.datetime(), meta: p.json(),
          views: p.bigint(), body: p.blob(),
        },
      });
      const open = (followed: Tracking) => MikroORM.init({ entities: [User, Post], clientUrl: url, ${guide('driverOptions:')} });
      const orm = await open(followed);
      // This is the entity manager of a request that has already read both users.
      const em = orm.em.fork();
      await em.findAll(User);
      await check((key, id) =>
        followed.getOrLoad(key, async () => ${guide('em.')}.findOneOrFail(User, id)));

      const hidden = await followed.getOrLoad('without a fork', () => em.findOneOrFail(User, 1));
      assert.equal(hidden.name, 'Ada of public.users');

      await checkQueries(open, ({ em }) => ({
        reads: {
          byKey: () => em.fork().findOne(Post, 1),
          list: () => em.fork().find(Post, [2, 3, 4], { orderBy: { id: 'asc' }, limit: 2 }),
          relation: () => em.fork().findOne(Post, 1, { populate: ['user'] }),
          count: () => em.fork().count(Post, { user: 1 }),
        },
        writes: {
          single: (title) => em.fork().nativeUpdate(Post, 1, { title }),
          transaction: (title) => em.fork().transactional(async (tx) => tx.assign(await tx.findOneOrFail(Post, 1), { title })),
        },
      }));`,
  },

  'Sequelize 6': {
    package: 'sequelize',
    closesItself: true,
    source: (guide) => `
      import { DataTypes, type Model, Sequelize } from 'sequelize';
      const open = async (followed: Tracking) => {
        const sequelize = new Sequelize(url, { logging: false, define: { timestamps: false }, pool: { max: 3 }, ${guide('hooks:')} });
        const User = sequelize.define<Model & { name: string }>('user', { name: DataTypes.TEXT });
        const Post = sequelize.define<Model & { title: string }>('post', {
          title: DataTypes.TEXT, created: DataTypes.DATE, meta: DataTypes.JSONB, views: DataTypes.BIGINT, body: DataTypes.BLOB,
        });
        Post.belongsTo(User, { foreignKey: 'user_id' });
        await sequelize.${guide('authenticate()')};
        return { sequelize, User, Post };
      };
      const db = await open(followed);
      const plain = { raw: true };
      await check((key, id) => followed.getOrLoad(key, () => db.User.findByPk(id)));
      const titleOnly = { ...plain, attributes: ['title'] };
      await checkBusyPool(async (id) => [
        await db.Post.findByPk(id, titleOnly),
        await db.sequelize.transaction((transaction) => db.Post.findByPk(id, { ...titleOnly, include: db.User, transaction })),
      ]);

      const opened = await checkQueries(open, ({ sequelize, User, Post }) => ({
        reads: {
          byKey: async () => (await Post.findByPk(1))?.get(),
          list: () => Post.findAll({ where: { id: [2, 3, 4] }, order: ['id'], limit: 2, raw: true }),
          relation: async () => (await Post.findByPk(1, { include: User }))?.toJSON(),
          count: () => Post.count({ where: { user_id: 1 } }),
        },
        writes: {
          single: (title) => Post.update({ title }, { where: { id: 1 } }),
          transaction: (title) => sequelize.transaction((transaction) => Post.update({ title }, { where: { id: 1 }, transaction })),
        },
      }));
      for (const { sequelize } of [db, ...opened]) await sequelize.close();`,
  },
};
