import assert from 'node:assert/strict';
import { describe, it } from 'vitest';
import { type InvalidateFlags, invalidateOptions } from './invalidate-options.js';

describe('the options of nuthatch invalidate', () => {
  it('come from flags and variables', () => {
    const variables = { NUTHATCH_HOST: '::1', NUTHATCH_USER: 'shop', NUTHATCH_PASSWORD: 'p' };
    const flags = { prefix: 'shop:', key: ['a', 'b', 'a'], db: '20', natMap: ['a:1=b:2'], expire: true };
    assert.deepEqual(invalidateOptions(flags, variables), {
      urls: ['redis://[::1]:6379/20'],
      connection: { username: 'shop', password: 'p', natMap: new Map([['a:1', 'b:2']]) },
      timeoutMs: 10_000,
      prefix: 'shop:',
      keys: ['a', 'b'],
      tags: [],
      starts: [],
      tables: [],
      kind: 'expire',
      mayBeFollowed: true,
      findsFollowed: true,
    });
  });

  it('are refused if they would remove nothing, or more than was meant', () => {
    const cases: [InvalidateFlags, RegExp][] = [
      [{ all: true }, /^Pass the prefix option of your cache/],
      [{ prefix: '', all: true }, /^--prefix is empty/],
      [{ prefix: 'shop:' }, /^There is nothing to invalidate/],
      [{ prefix: 'shop:', startingWith: [''] }, /^--starting-with has an empty value/],
      [{ prefix: false, all: true }, /^--all needs --prefix/],
      [{ prefix: false, tag: ['a', ''] }, /^--tag has an empty value/],
      [{ prefix: 'shop:', key: ['a\r', 'b\r'] }, /^A value of --key contains a line break/],
      [{ prefix: 'shop:', tag: ['a\nb', '*'] }, /^A value of --tag contains a line break/],
      [{ prefix: 'shop:', key: ['user:*'] }, /ends with \*.* use --starting-with/],
      [{ prefix: 'shop:', startingWith: ['user:*'] }, /^--starting-with .* ends with \*/],
      [{ prefix: 'shop:*', all: true }, /^--prefix .* ends with \*/],
      [{ prefix: 'shop:', all: true, tag: ['a'] }, /^--all cannot be combined/],
      [{ prefix: 'shop:', table: [''] }, /^--table has an empty value/],
      [{ prefix: 'shop:', table: ['users'], key: ['a'] }, /^--table cannot be combined/],
      [{ prefix: 'shop:', table: ['users'], followed: false }, /^--table cannot be combined/],
      [{ prefix: 'shop:', table: ['users'], expire: true }, /^--expire works only with/],
      [{ prefix: 'shop:', all: true, expire: true }, /^--expire works only with/],
      [{ prefix: 'shop:', all: true, url: ['redis://a'], db: '1' }, /^--url cannot be combined/],
      [{ prefix: 'shop:', all: true, natMap: ['a:1'] }, /^--nat-map a:1 is not a pair/],
    ];
    for (const [flags, problem] of cases) {
      const options = invalidateOptions(flags, {});
      assert.ok('problems' in options && options.problems.length === 1, JSON.stringify(options));
      assert.match(options.problems[0], problem);
    }
  });
});
