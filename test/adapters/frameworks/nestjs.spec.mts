// Tests the NestJS adapter in real applications. test/adapters/adapters.long.test.ts compiles this file as an ES module and as
// CommonJS, and runs both with NestJS 11 and 12. test/adapters/oldest-frameworks.full.test.ts uses NestJS 11.0.0.
import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { CACHE_MANAGER, CacheInterceptor, CacheTTL } from '@nestjs/cache-manager';
import {
  ClassSerializerInterceptor,
  Controller,
  Get,
  Global,
  Header,
  Inject,
  Injectable,
  Module,
  type ModuleMetadata,
  Param,
  Scope,
  ServiceUnavailableException,
  UseInterceptors,
} from '@nestjs/common';
import { ModuleRef, NestFactory } from '@nestjs/core';
import { ExpressAdapter } from '@nestjs/platform-express';
import { Test } from '@nestjs/testing';
import { Exclude } from 'class-transformer';
import { Cache, createCache } from 'nuthatch';
import { Cached, type CacheManager, NuthatchModule, CACHE_MANAGER as OUR_TOKEN } from 'nuthatch/nestjs';

const memory = { maxBytes: '1mb' } as const;
const quiet = { logger: false, abortOnError: false } as const;

function moduleOf(metadata: ModuleMetadata) {
  @Module(metadata)
  class AppModule {}
  return AppModule;
}

async function start(t: TestContext, metadata: ModuleMetadata) {
  const root = moduleOf({ imports: [NuthatchModule.forRoot({ memory })], ...metadata });
  const app = await NestFactory.create(root, new ExpressAdapter(), { ...quiet, forceCloseConnections: true });
  t.after(() => app.close());
  return app.init();
}

@Injectable()
class Users {
  loads = 0;
  @Inject(Cache) readonly cache!: Cache;

  @Cached()
  async find(id: number) {
    return { id, load: ++this.loads };
  }

  @Cached({ key: (team) => `team:${team}`, tags: (team) => [`of:${team}`], ttl: '10d', jitter: 0 })
  async ofTeam(team: string) {
    return `${team} ${++this.loads}`;
  }

  @Cached({ key: 'count', tags: ['users'] })
  async count() {
    return ++this.loads;
  }
}

test('@Cached loads once for each key, in a module that does not import NuthatchModule', async (t) => {
  const app = await start(t, {
    imports: [moduleOf({ providers: [Users] }), NuthatchModule.forRoot({ memory })],
  });
  const users = app.get(Users);
  assert.deepEqual(await Promise.all([users.find(7), users.find(7)]), [
    { id: 7, load: 1 },
    { id: 7, load: 1 },
  ]);
  assert.equal((await users.find(8)).load, 2);
  await users.cache.delete('Users.find(7)');
  assert.equal((await users.find(7)).load, 3);
  await assert.rejects(users.find(new Map() as never), { code: 'ARGUMENT' });
});

test('@Cached uses its key, tags and ttl', async (t) => {
  const users = (await start(t, { providers: [Users] })).get(Users);
  const read = async () => [await users.ofTeam('red'), await users.count()];
  assert.deepEqual(
    [await read(), await read()],
    [
      ['red 1', 2],
      ['red 1', 2],
    ],
  );
  assert.equal(Math.round(((await users.cache.peek('team:red'))?.ms ?? 0) / 86_400_000), 10);
  for (const tag of ['of:red', 'users']) await users.cache.deleteByTag(tag);
  assert.deepEqual(await read(), ['red 3', 4]);
});

test('two applications in one process have separate caches', async (t) => {
  const [first, second] = [await start(t, { providers: [Users] }), await start(t, { providers: [Users] })];
  first.get(Users).loads = 100;
  assert.deepEqual([await first.get(Users).count(), await second.get(Users).count()], [101, 1]);
  await first.close();
  assert.equal(await second.get(Users).count(), 1);
});

test('@Cached gives a subclass its own keys', async (t) => {
  @Injectable()
  class Admins extends Users {
    override loads = 100;
  }
  const app = await start(t, { providers: [Users, Admins] });
  assert.deepEqual([(await app.get(Users).find(7)).load, (await app.get(Admins).find(7)).load], [1, 101]);
});

test('an application does not start if a default key could stand for several instances', async (t) => {
  @Injectable({ scope: Scope.REQUEST })
  class Session {}
  @Injectable()
  class OfSession extends Users {
    @Inject(Session) readonly session!: Session;
  }
  @Injectable()
  class Consumer {
    @Inject(Users) readonly users!: Users;
  }
  const refusal = { code: 'OPTIONS', message: /Users\.find cannot have a default key/ };
  for (const providers of [
    [{ provide: Users, useClass: Users, scope: Scope.REQUEST }],
    [{ provide: Users, useClass: Users, scope: Scope.TRANSIENT }, Consumer],
    [Session, OfSession],
    [Users, { provide: 'archive', useClass: Users }],
  ])
    await assert.rejects(start(t, { providers }), refusal);
  const app = await start(t, { providers: [Users, { provide: 'alias', useExisting: Users }] });
  await assert.rejects(app.get(ModuleRef).create(Users), refusal);
});

test('without the module, @Cached refuses the second instance', async (t) => {
  const cache = { provide: Cache, useFactory: () => createCache({ memory }) };
  assert.equal((await (await start(t, { imports: [], providers: [cache, Users] })).get(Users).find(7)).id, 7);
  const providers = [cache, Users, { provide: 'archive', useClass: Users }];
  await assert.rejects(start(t, { imports: [], providers }), /cannot have a default key/);
});

test('the key of a request-scoped provider can use its instance', async (t) => {
  let [sessions, loads] = [0, 0];
  @Injectable({ scope: Scope.REQUEST })
  class Orders {
    readonly user = sessions++ % 2;
    @Cached({
      key(this: Orders) {
        return `orders:${this.user}`;
      },
    })
    async list() {
      return [this.user, ++loads];
    }
  }
  const app = await start(t, { providers: [Orders] });
  const list = async () => (await app.resolve(Orders)).list();
  assert.deepEqual(
    [await list(), await list(), await list()],
    [
      [0, 1],
      [1, 2],
      [0, 1],
    ],
  );
});

test('routes work with @Cached in any order of decorators, and with CacheInterceptor', async (t) => {
  let loads = 0;
  @Controller()
  class Pages {
    @Cached()
    @Get('above/:id')
    @Header('X-Page', 'yes')
    async above(@Param('id') id: string) {
      return `${id} ${++loads}`;
    }

    @Get('below/:id')
    @Header('X-Page', 'yes')
    @Cached()
    async below(@Param('id') id: string) {
      return `${id} ${++loads}`;
    }

    @Get('intercepted/:id')
    @Header('X-Page', 'yes')
    @UseInterceptors(CacheInterceptor)
    @CacheTTL(1_000_000)
    intercepted(@Param('id') id: string) {
      return `${id} ${++loads}`;
    }
  }
  const app = await start(t, { controllers: [Pages] });
  await app.listen(0, '127.0.0.1');
  for (const [i, route] of ['above', 'below', 'intercepted'].entries()) {
    for (const _ of ['miss', 'hit']) {
      const response = await fetch(`${await app.getUrl()}/${route}/a`);
      assert.deepEqual([await response.text(), response.headers.get('X-Page')], [`a ${i + 1}`, 'yes']);
    }
  }
  const manager = app.get<CacheManager>(CACHE_MANAGER);
  assert.equal(await manager.get('/intercepted/a'), 'a 3');
  assert.equal(OUR_TOKEN, CACHE_MANAGER);
});

test('forRootAsync gets its options from other providers', async (t) => {
  const settings = moduleOf({ providers: [{ provide: 'PREFIX', useValue: 'shop:' }], exports: ['PREFIX'] });
  const cacheModule = NuthatchModule.forRootAsync({
    imports: [settings],
    inject: ['PREFIX'],
    useFactory: async (prefix) => ({ memory, prefix }),
  });
  assert.equal((await start(t, { imports: [cacheModule] })).get(Cache).prefix, 'shop:');
});

test('the cache stays open for all other shutdown hooks, and is then closed', async (t) => {
  const wasClosed: boolean[] = [];
  @Injectable()
  class Worker {
    constructor(readonly cache: Cache) {}
    onApplicationShutdown() {
      wasClosed.push(this.cache.isClosed);
    }
  }
  const worker = () => moduleOf({ providers: [Worker] });
  const globalWorker = () => {
    const module = worker();
    Global()(module);
    return module;
  };
  const app = await start(t, {
    imports: [globalWorker(), worker(), NuthatchModule.forRoot({ memory }), worker(), globalWorker()],
    providers: [Worker],
  });
  await app.close();
  assert.deepEqual([...wasClosed, app.get(Cache).isClosed], [false, false, false, false, false, true]);
});

test('@Cached accepts numeric keys', async (t) => {
  @Injectable()
  class Orders {
    @Cached({ key: (id: number) => id })
    async find(id: number) {
      return `order ${id}`;
    }

    @Cached({ key: 0 })
    async first() {
      return 'first';
    }
  }
  const app = await start(t, { providers: [Orders] });
  await Promise.all([app.get(Orders).find(7), app.get(Orders).first()]);
  assert.deepEqual(await app.get(Cache).getMany(['7', '0']), ['order 7', 'first']);
});

test('a field that an entity hides stays out of the responses to misses and hits', async (t) => {
  class Account {
    name = 'Ada';
    @Exclude() passwordHash = 'private';
  }
  @Controller()
  @UseInterceptors(ClassSerializerInterceptor)
  class Accounts {
    constructor(@Inject(CACHE_MANAGER) readonly manager: CacheManager) {}

    @Get('wrapped')
    wrapped() {
      return this.manager.wrap('account', () => new Account());
    }

    @Get('decorated')
    @Cached()
    async decorated() {
      return new Account();
    }

    @Get('intercepted')
    @UseInterceptors(CacheInterceptor)
    intercepted() {
      return new Account();
    }
  }
  const app = await start(t, { controllers: [Accounts] });
  await app.listen(0, '127.0.0.1');
  for (const route of ['wrapped', 'decorated', 'intercepted']) {
    for (const _ of ['miss', 'hit']) {
      assert.deepEqual(await (await fetch(`${await app.getUrl()}/${route}`)).json(), { name: 'Ada' }, route);
      await app.get(Cache).settled();
    }
  }
  assert.equal(app.get(Cache).stats().hits, 3);
});

test('@Cached refuses to compile for a method whose result changes its type in the cache', async (t) => {
  @Injectable()
  class Links {
    // @ts-expect-error: a URL is stored as a string
    @Cached()
    async home() {
      return { link: new URL('http://shop.test/') };
    }
  }
  const app = await start(t, { providers: [Links] });
  assert.deepEqual(await app.get(Links).home(), { link: 'http://shop.test/' });
});

test('wrap remembers errors only if the module has an errorTtl', async (t) => {
  const fail = () => Promise.reject(new ServiceUnavailableException());
  for (const [options, second] of [
    [{ memory }, ServiceUnavailableException],
    [{ memory, errorTtl: '1m' }, { code: 'LOAD_FAILED' }],
  ] as const) {
    const app = await start(t, { imports: [NuthatchModule.forRoot(options)] });
    const manager = app.get<CacheManager>(CACHE_MANAGER);
    await assert.rejects(manager.wrap('rates', fail), ServiceUnavailableException);
    await assert.rejects(manager.wrap('rates', fail), second);
  }
});

test('a response has the status of an error that @Cached has remembered', async (t) => {
  let loads = 0;
  @Controller()
  class Rates {
    @Get('rates')
    @Cached({ errorTtl: '1m' })
    async rates() {
      loads++;
      throw new ServiceUnavailableException();
    }
  }
  const app = await start(t, { controllers: [Rates] });
  await app.listen(0, '127.0.0.1');
  for (const _ of ['loaded', 'remembered'])
    assert.equal((await fetch(`${await app.getUrl()}/rates`)).status, 503);
  assert.equal(loads, 1);
});

test('the module accepts the ttl and refreshThreshold of CacheModule, also as strings of digits', async (t) => {
  for (const convert of [Number, String]) {
    const [ttl, refreshThreshold] = [1_000_000, 2_000_000].map((ms) => convert(ms) as number);
    const useFactory = () => ({ memory, ttl, refreshThreshold });
    const app = await start(t, { imports: [NuthatchModule.forRootAsync({ useFactory })] });
    const manager = app.get<CacheManager>(CACHE_MANAGER);
    const refreshed = new Promise((resolve) => manager.on('refresh', resolve));
    await manager.set('key', 'old');
    assert.ok(Number(await manager.ttl('key')) > Date.now() + 500_000);
    assert.equal(await manager.wrap('key', () => 'new'), 'old');
    assert.deepEqual(await refreshed, { key: 'key', value: 'new' });
  }
});

test('a ttl of 0 is refused, because it means no expiry in CacheModule', async (t) => {
  const startWith = (ttl: number | '0s') => start(t, { imports: [NuthatchModule.forRoot({ memory, ttl })] });
  for (const ttl of [Number.POSITIVE_INFINITY, '0s'] as const) await startWith(ttl);
  await assert.rejects(startWith(0), /Set ttl to Infinity/);
});

test('an end-to-end test can replace the cache', async () => {
  const cacheModule = NuthatchModule.forRootAsync({
    useFactory: () => assert.fail('The real options were read.'),
  });
  const testingModule = await Test.createTestingModule({
    imports: [moduleOf({ imports: [cacheModule], providers: [Users] })],
  })
    .overrideProvider(Cache)
    .useFactory({ factory: () => createCache({ memory }) })
    .compile();
  const app = await testingModule.createNestApplication(new ExpressAdapter(), quiet).init();
  await app.get(Users).count();
  await app.get<CacheManager>(CACHE_MANAGER).set('key', 2);
  assert.deepEqual(await app.get(Cache).getMany(['count', 'cache-manager:key']), [1, 2]);
  await app.close();
  assert.equal(app.get(Cache).isClosed, true);
});

test('mistakes stop the application when it starts', async (t) => {
  @Injectable()
  class Misspelled {
    @Cached({ tll: '1m' } as never)
    async find() {}
  }
  const missing = /the cache of @Cached\(\) on Users\.\w+, from NuthatchModule\.forRoot\(\)/;
  @Injectable()
  class Users {
    @Cached()
    async find() {}
  }
  const local = NuthatchModule.forRoot({ memory, isGlobal: false });
  await assert.rejects(start(t, { imports: [], providers: [Users] }), missing);
  await assert.rejects(start(t, { imports: [local, moduleOf({ providers: [Users] })] }), missing);
  await assert.rejects(start(t, { providers: [Misspelled] }), /tll is not an option.+Did you mean ttl\?/);
  await assert.rejects(
    start(t, { imports: [NuthatchModule.forRoot({ memory, jitter: 2 })] }),
    /jitter must be/,
  );
  await assert.rejects(start(t, { imports: [NuthatchModule.forRoot(undefined as never)] }), /expects a URL/);
  assert.throws(() => NuthatchModule.forRootAsync({ useClass: Users } as never), /useClass is not an option/);
  assert.throws(() => NuthatchModule.forRootAsync({} as never), /useFactory is missing/);
  assert.throws(() => Cached('1m' as never), /@Cached expects options such as/);
  assert.throws(
    () => Cached({ key: 0.5 }),
    /key must be a string, a safe integer or a function, but is 0\.5\./,
  );
});

test('@Cached explains where it cannot be used', async () => {
  await assert.rejects(new Users().find(7), /Users\.find uses @Cached\(\), but has no cache/);
  assert.throws(() => {
    class Wrong {
      // @ts-expect-error The method must return a promise.
      @Cached()
      sync() {}

      @Cached()
      static async find() {}
    }
    return Wrong;
  }, /must decorate a method that is not static/);
});
