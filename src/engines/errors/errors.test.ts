import assert from 'node:assert/strict';
import { test } from 'vitest';
import { ReplyFailure } from './errors.js';

/** Error replies of Redis 6.2 to 8.8 and Valkey 9.1, grouped by what they imply about the command. */
const replies = {
  'not executed, and a retry may succeed': [
    'BUSY Redis is busy running a script. You can only call SCRIPT KILL or SHUTDOWN NOSAVE.',
    'CLUSTERDOWN The cluster is down',
    'INPROG Failover already in progress',
    'LOADING Redis is loading the dataset in memory',
    "MASTERDOWN Link with MASTER is down and replica-serve-stale-data is set to 'no'.",
    "MISCONF Redis is configured to save RDB snapshots, but it's currently unable to persist to disk.",
    'MISCONF Errors writing to the AOF file: No space left on device',
    "NOMASTERLINK Can't SYNC while not connected with my master",
    'NOREPLICAS Not enough good replicas to write.',
    'NOREPLICAS Not enough good replicas to write. script: on @user_script:1.',
    'NOTREADY Cluster is not ready to migrate slots',
    "OOM command not allowed when used memory > 'maxmemory'.",
    "READONLY You can't write against a read only replica.",
    'TRYAGAIN Multiple keys request during rehashing of slot',
    'UNBLOCKED force unblock from blocking operation, instance state changed (master -> replica?)',
    "ERR Error running script (call to f_5014): @user_script:1: @user_script: 1: -OOM command not allowed when used memory > 'maxmemory'.",
    "@user_script: 1: -READONLY You can't write against a read only replica.",
  ],
  'not executed, and a retry will not help': [
    'ASK 3999 127.0.0.1:6381',
    "CROSSSLOT Keys in request don't hash to the same slot",
    'DENIED Redis is running in protected mode',
    'EXECABORT Transaction discarded because of previous errors.',
    'MOVED 3999 127.0.0.1:6381',
    'NOAUTH Authentication required.',
    "NOPERM this user has no permissions to run the 'eval' command",
    'NOPROTO unsupported protocol version',
    'NOSCRIPT No matching script. Please use EVAL.',
    'REDIRECT 127.0.0.1:6381',
    'WRONGPASS invalid username-password pair or user is disabled.',
  ],
  'possibly executed in part': [
    'ERR Error running script (call to f_5014): @user_script:1: user_script:1: attempt to index a nil value',
    'ERR value is not an integer or out of range',
    'UNKILLABLE Sorry the script already executed write commands against the dataset.',
    'WRONGTYPE Operation against a key holding the wrong kind of value',
  ],
};

test('an error reply says whether the command was executed, and whether it may succeed later', () => {
  for (const [kind, texts] of Object.entries(replies)) {
    for (const text of texts) {
      const { retryable, mayHaveRun } = new ReplyFailure('EVAL', text, text.split(' ')[0]);
      assert.equal(retryable, kind === 'not executed, and a retry may succeed', text);
      assert.equal(mayHaveRun, kind === 'possibly executed in part', text);
    }
  }
});

test("reports the code of a command that failed inside a script, not the script's own code", () => {
  const inner = "@user_script: 1: -READONLY You can't write against a read only replica.";
  for (const text of [inner, `ERR Error running script (call to f_5014): @user_script:1: ${inner}`]) {
    const failure = new ReplyFailure('EVAL', text, text.split(' ')[0]);
    assert.deepEqual([failure.replyCode, failure.reply], ['READONLY', text]);
  }
});
