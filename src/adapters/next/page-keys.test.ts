import assert from 'node:assert/strict';
import { test } from 'vitest';
import { pathOf, urlPathOf } from './page-keys.js';

test('finds the path in the key of a page', () => {
  const keys = ['/index', '/index/index', '/indexes', `/route-cache/APP_PAGE/${'a'.repeat(64)}/$/about`];
  assert.deepEqual(keys.map(pathOf), ['/', '/index', '/indexes', '/about']);
});

test('finds the URL of a page that Next.js does not redirect', () => {
  const paths = ['/', '/café%3F', '/feed.xml'];
  for (const [settings, urls] of [
    [{}, ['/', '/caf%C3%A9%3F', '/feed.xml']],
    [{ basePath: '/b' }, ['/b', '/b/caf%C3%A9%3F', '/b/feed.xml']],
    [{ basePath: '/b', trailingSlash: true }, ['/b/', '/b/caf%C3%A9%3F/', '/b/feed.xml']],
  ] as const)
    assert.deepEqual(
      paths.map((path) => urlPathOf(path, settings)),
      urls,
    );
});
