import assert from 'node:assert/strict';
import { describe, it } from 'vitest';
import { readSettings, SettingsError, withoutPassword } from './settings.mjs';

describe('the settings', () => {
  it('have defaults', () => {
    const expected = {
      cacheUrls: ['redis://127.0.0.1:6379'],
      databaseUrl: undefined,
      dashboardUrl: undefined,
      port: undefined,
      load: 100,
    };
    assert.deepEqual(readSettings({}), expected);
    assert.deepEqual(readSettings({ CACHE_URL: '', DATABASE_URL: ' ', PORT: '', LOAD: '' }), expected);
  });

  it('come from the environment', () => {
    const environment = {
      CACHE_URL: 'rediss://u:p@h:1, redis://h:2',
      DATABASE_URL: 'postgres://h/d',
      DASHBOARD_URL: 'http://h:3',
      PORT: '8080',
      LOAD: '0',
    };
    assert.deepEqual(readSettings(environment), {
      cacheUrls: ['rediss://u:p@h:1', 'redis://h:2'],
      databaseUrl: 'postgres://h/d',
      dashboardUrl: 'http://h:3',
      port: 8080,
      load: 0,
    });
  });

  it('link only to a dashboard that is a web page', () => {
    for (const url of ['localhost:3', 'javascript:void(0)', 'http://'])
      assert.throws(
        () => readSettings({ DASHBOARD_URL: url }),
        /DASHBOARD_URL must be a URL that starts with/,
      );
  });

  it('name any cache of the library', () => {
    const sentinels = 'redis+sentinel://:secret@a:26379,b,c/mymaster';
    for (const url of [sentinels, 'valkeys://h', 'redis+unix:///run/redis.sock?db=2'])
      assert.deepEqual(readSettings({ CACHE_URL: url }).cacheUrls, [url]);
    assert.deepEqual(readSettings({ CACHE_URL: `${sentinels} , redis://h` }).cacheUrls, [
      sentinels,
      'redis://h',
    ]);
    assert.equal(withoutPassword(sentinels), 'redis+sentinel://:***@a:26379,b,c/mymaster');
  });

  it('are refused with all problems together, without passwords', () => {
    const environment = { CACHE_URL: 'http://:secret@h', DATABASE_URL: 'secret', PORT: '65536', LOAD: '-1' };
    assert.throws(
      () => readSettings(environment),
      (error) => {
        assert.ok(error instanceof SettingsError);
        const lines = error.message.split('\n');
        assert.equal(lines.length, 4);
        for (const [index, name] of Object.keys(environment).entries())
          assert.ok(lines[index]?.startsWith(name), name);
        assert.ok(!error.message.includes('secret'));
        return true;
      },
    );
  });

  it('are shown without their passwords', () => {
    assert.equal(withoutPassword('redis://:secret@127.0.0.1:6379'), 'redis://:***@127.0.0.1:6379');
    assert.equal(withoutPassword('redis://u:secret@h:1/2?password=secret'), 'redis://u:***@h:1/2');
    assert.equal(withoutPassword('redis://127.0.0.1:6379'), 'redis://127.0.0.1:6379');
  });
});
