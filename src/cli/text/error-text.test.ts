import assert from 'node:assert/strict';
import { test } from 'vitest';
import { ConnectionError, RefusedError } from '../../admin/connection/node-errors.js';
import { ReplyError } from '../../resp/index.js';
import { errorMessage } from './error-text.js';

test('the remedy for an error names the flags that help', () => {
  const target = { host: 'cache', port: 7000 };
  const refused = (reply: string) =>
    errorMessage(new RefusedError('cache:7000', 'INFO', new ReplyError(reply)));
  assert.equal(
    errorMessage(new ConnectionError('has-no-tls', target, 'It failed.')),
    'It failed. Connect without --tls.',
  );
  assert.match(
    errorMessage(new ConnectionError('nothing-listens', target, 'It failed.')),
    /`nuthatch start --port 7000`/,
  );
  assert.equal(
    errorMessage(new ConnectionError('no-answer', target, 'It failed.', { advice: 'Wait.' })),
    'It failed. Wait.',
  );
  assert.match(
    refused('NOAUTH no'),
    /^cache:7000 rejected INFO: NOAUTH no\nPass the password with --password/,
  );
  assert.equal(refused('ERR WRONGPASS'), 'cache:7000 rejected INFO: ERR WRONGPASS');
});
