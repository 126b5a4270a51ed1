import assert from 'node:assert/strict';
import { test } from 'vitest';
import { GlideAdapter } from './glide-adapter.js';

test.for([
  ['the default', {}, 500],
  ['GLIDE 2.5', { inflightRequestsLimit: 20 }, 10],
  ['GLIDE 2.6', { config: { inflightRequestsLimit: 20 } }, 10],
] as const)('the cache uses half of the limit on requests in flight: %s', ([, state, expected]) => {
  const client = { customCommand: async () => null, close() {}, ...state };
  assert.equal(new GlideAdapter(client).maxInFlight, expected);
});
