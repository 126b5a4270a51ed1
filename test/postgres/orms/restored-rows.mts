/** Reads a user with ten orders through each ORM, checks the values and their types, and prints the keys that it had to load. */
import 'reflect-metadata';
import assert from 'node:assert/strict';
import { Collection, EntitySchema, MikroORM, type Ref, ScalarReference, wrap } from '@mikro-orm/postgresql';
import { PrismaPg } from '@prisma/adapter-pg';
import { Exclude, Expose, instanceToPlain, plainToInstance } from 'class-transformer';
import { relations } from 'drizzle-orm';
import { drizzle } from 'drizzle-orm/node-postgres';
import { bigint, integer, numeric, pgTable, text, timestamp } from 'drizzle-orm/pg-core';
import mongoose from 'mongoose';
import { createCache, type Restored, registerClass } from 'nuthatch';
import pg from 'pg';
import { DataTypes, type InferAttributes, Model, Sequelize } from 'sequelize';
import {
  BaseEntity,
  Column,
  DataSource,
  Entity,
  JoinColumn,
  ManyToOne,
  OneToMany,
  PrimaryColumn,
  type Relation,
} from 'typeorm';
import { PrismaClient } from './generated/client.js';

const [cacheUrl, url] = process.argv.slice(2);
const cache = createCache({ url: cacheUrl, prefix: 'rows:', deadline: '30s', near: { maxBytes: '16mb' } });
const pool = new pg.Pool({ connectionString: url });
const loads: string[] = [];
const CREATED = new Date('2024-02-29T12:00:00.123Z');
const FIRST_ID = 9007199254740993n;

type Same<A, B> = (<T>() => T extends A ? 1 : 2) extends <T>() => T extends B ? 1 : 2 ? true : false;
/** Compiles only if the value has exactly the type of the expected one. */
function is<A, B>(value: A, expected: B & (Same<A, B> extends true ? unknown : never)): void {
  assert.deepEqual(value, expected);
}

/** Checks the first read, which is a miss or a hit from the server, and then the hits from the near cache. */
async function check<T>(
  key: string,
  load: () => PromiseLike<T>,
  checkValue: (value: Restored<T>) => void,
): Promise<void> {
  const read = () =>
    cache.getOrLoad(key, () => {
      loads.push(key);
      return load();
    });
  for (let i = 0; i < 3; i++) {
    checkValue(await read());
    await cache.settled();
  }
}

await cache.ready();

const prisma = new PrismaClient({ adapter: new PrismaPg(pool) }).$extends({
  result: { users: { greeting: { needs: { name: true }, compute: ({ name }) => `Hello, ${name}` } } },
});
await check(
  'Prisma',
  () => prisma.users.findUniqueOrThrow({ where: { id: 1 }, include: { orders: { orderBy: { id: 'asc' } } } }),
  ({ greeting, orders: [order] }) => {
    is(greeting, String('Hello, Ada'));
    is(order.id, BigInt(FIRST_ID));
    is(order.total, String('19.99'));
    is(order.created, CREATED);
    is(order.receipt, new Uint8Array([0, 255]));
  },
);

const users = pgTable('users', { id: integer().primaryKey(), name: text().notNull() });
const orders = pgTable('orders', {
  id: bigint({ mode: 'bigint' }).primaryKey(),
  user_id: integer().notNull(),
  total: numeric().notNull(),
  created: timestamp({ withTimezone: true }).notNull(),
});
const toUser = relations(orders, ({ one }) => ({
  user: one(users, { fields: [orders.user_id], references: [users.id] }),
}));
const db = drizzle(pool, { schema: { users, orders, toUser } });
await check(
  'Drizzle',
  () => db.query.orders.findMany({ with: { user: true }, orderBy: orders.id }),
  ([order]) => {
    const user = { id: 1, name: 'Ada' };
    is(order, { id: BigInt(FIRST_ID), user_id: 1, total: '19.99', created: CREATED, user });
  },
);

const sequelize = new Sequelize(url, { logging: false, define: { timestamps: false } });
class SequelizeOrder extends Model<InferAttributes<SequelizeOrder>> {
  declare id: string;
  declare total: string;
  declare created: Date;
}
class SequelizeUser extends Model<InferAttributes<SequelizeUser>> {
  declare name: string;
  declare orders?: SequelizeOrder[];
}
SequelizeOrder.init(
  { id: { type: DataTypes.BIGINT, primaryKey: true }, total: DataTypes.DECIMAL, created: DataTypes.DATE },
  { sequelize, tableName: 'orders' },
);
SequelizeUser.init({ name: DataTypes.TEXT }, { sequelize, tableName: 'users' });
SequelizeUser.hasMany(SequelizeOrder, { as: 'orders', foreignKey: 'user_id' });
await check(
  'Sequelize',
  () =>
    SequelizeUser.findByPk(1, { include: 'orders', order: [['orders', 'id', 'asc']], rejectOnEmpty: true }),
  (user) => {
    const order = user.orders?.[0] ?? assert.fail();
    is(user.name, String('Ada'));
    is(order.id, String(FIRST_ID));
    is(order.total, String('19.99'));
    is(order.created, CREATED);
    // @ts-expect-error: the result of toJSON has no methods
    assert.equal(user.save, undefined);
  },
);

// `hydrate` creates the same document as a query does, without a server.
const { Decimal128, ObjectId } = mongoose.Types;
const ID = '65e071c0a1b2c3d4e5f60718';
const orderSchema = new mongoose.Schema({
  total: { type: mongoose.Schema.Types.Decimal128, required: true },
  created: { type: Date, required: true },
});
const MongooseUser = mongoose.model('User', new mongoose.Schema({ name: String, orders: [orderSchema] }));
const lean = () => ({
  _id: new ObjectId(ID),
  orders: [{ _id: new ObjectId(ID), total: new Decimal128('19.99'), created: CREATED }],
});
await check(
  'Mongoose',
  async () => MongooseUser.hydrate(lean()),
  (user) => {
    is(user._id, String(ID));
    is(user.orders[0]._id, String(ID));
    is(user.orders[0].created, CREATED);
    assert.equal(user.orders[0].total.$numberDecimal, '19.99');
    // @ts-expect-error: the result of toJSON has no methods
    assert.equal(user.save, undefined);
  },
);
await check(
  'Mongoose, lean',
  async () => lean(),
  (user) => {
    is(user._id, String(ID));
    assert.equal(user.orders[0].total.$numberDecimal, '19.99');
  },
);

@Entity('users')
class User extends BaseEntity {
  @PrimaryColumn('int') id!: number;
  @Column('text') name!: string;
  @Exclude() @Column('text') hash!: string;
  @OneToMany(
    () => Order,
    (order) => order.user,
  )
  orders!: Order[];
  @Expose() get orderCount(): number {
    return this.orders.length;
  }
}
@Entity('orders')
class Order {
  @PrimaryColumn('bigint') id!: string;
  @Column('numeric') total!: string;
  @Column('timestamptz') created!: Date;
  @Column('bytea') receipt!: Buffer;
  @ManyToOne(() => User) @JoinColumn({ name: 'user_id' }) user!: Relation<User>;
}
const source = await new DataSource({ type: 'postgres', url, entities: [User, Order] }).initialize();
const findUser = () =>
  User.findOneOrFail({ where: { id: 1 }, relations: { orders: true }, order: { orders: { id: 'asc' } } });
const expectedUser = await findUser();
await check('TypeORM', findUser, (user) => {
  is(user, expectedUser);
  assert.deepEqual(Object.keys(instanceToPlain(user)), ['id', 'name', 'orders', 'orderCount']);
});

class Buyer {
  id!: number;
  name!: string;
  hash!: string;
  bio!: Ref<string>;
  readonly purchases = new Collection<Purchase>(this);
  readonly unloaded = new Collection<Purchase>(this);
  get initial(): string {
    return this.name[0];
  }
}
class Purchase {
  id!: bigint;
  total!: string;
  created!: Date;
  buyer!: Ref<Buyer>;
}
const entities = [
  new EntitySchema({
    class: Buyer,
    tableName: 'users',
    properties: {
      id: { type: 'integer', primary: true },
      name: { type: 'text' },
      hash: { type: 'text', hidden: true },
      initial: { type: 'text', persist: false, getter: true },
      bio: { type: 'text', ref: true, lazy: true },
      purchases: { kind: '1:m', entity: () => Purchase, mappedBy: 'buyer', orderBy: { id: 'asc' } },
      unloaded: { kind: '1:m', entity: () => Purchase, mappedBy: 'buyer' },
    },
  }),
  new EntitySchema({
    class: Purchase,
    tableName: 'orders',
    properties: {
      id: { type: 'bigint', primary: true },
      total: { type: 'decimal' },
      created: { type: 'datetime' },
      buyer: { kind: 'm:1', entity: () => Buyer, fieldName: 'user_id', ref: true, inversedBy: 'purchases' },
    },
  }),
];
const orm = await MikroORM.init({ entities, clientUrl: url });
const findEntities = async () => ({
  buyer: await orm.em.fork().findOneOrFail(Buyer, 1, { populate: ['purchases', 'bio'] }),
  purchase: await orm.em.fork().findOneOrFail(Purchase, FIRST_ID),
  partial: await orm.em.fork().findOneOrFail(Purchase, FIRST_ID, { fields: ['buyer.name'] }),
});
const expectedJson = JSON.stringify(await findEntities());
await check('MikroORM', findEntities, (found) => {
  const { buyer, purchase } = found;
  assert.equal(JSON.stringify(found), expectedJson);
  assert.doesNotMatch(expectedJson, /secret/);
  assert.ok(buyer instanceof Buyer && buyer.bio instanceof ScalarReference);
  assert.deepEqual([buyer.initial, buyer.hash, buyer.bio.$], ['A', 'secret', 'Mathematician']);
  const [first] = buyer.purchases.getItems();
  is(first.created, CREATED);
  assert.equal(first.buyer.getEntity(), buyer);
  assert.deepEqual([buyer.purchases.length, buyer.unloaded.isInitialized()], [10, false]);
  assert.deepEqual([purchase.buyer.id, wrap(purchase.buyer.unwrap()).isInitialized()], [1, false]);
});

class Profile {
  name!: string;
  @Exclude({ toPlainOnly: true }) hash!: string;
}
registerClass('Profile', Profile);
await check(
  'class-transformer',
  async () => plainToInstance(Profile, { name: 'Ada', hash: 'secret' }),
  (profile) => assert.deepEqual([profile.hash, instanceToPlain(profile)], ['secret', { name: 'Ada' }]),
);

assert.deepEqual([cache.stats().nearHits > 0, cache.stats().cacheErrors], [true, 0]);
console.log(JSON.stringify(loads));
await Promise.all([cache.close(), pool.end(), sequelize.close(), source.destroy(), orm.close()]);
