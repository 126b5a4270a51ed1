import assert from 'node:assert/strict';
import { test } from 'vitest';
import { createCacheHandler } from './edge.js';

test('in the Edge runtime, reads miss and invalidations are rejected instead of being lost', async () => {
  const Handler = createCacheHandler();
  assert.deepEqual([await Handler.get(), await new Handler().get()], [undefined, null]);
  await assert.rejects(Handler.updateTags(), /nothing was invalidated/);
  await assert.rejects(new Handler().revalidateTag(), /nothing was invalidated/);
});
