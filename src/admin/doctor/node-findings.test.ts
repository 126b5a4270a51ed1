import assert from 'node:assert/strict';
import { test } from 'vitest';
import { nodeFindings } from './node-findings.js';

const NOW_SECONDS = 2_000_000_000;

function found(...nodes: readonly Record<string, string | number>[]): string[] {
  const reports = nodes.map((fields, i) => {
    const entries = Object.entries({ server_time_usec: NOW_SECONDS * 1e6, ...fields });
    return {
      address: `node-${i + 1}`,
      infoFields: new Map(entries.map(([name, value]) => [name, String(value)])),
    };
  });
  return nodeFindings(reports).map(({ what }) => what);
}

test('a node of an older release, or one that does not answer, has no findings', () => {
  assert.deepEqual(found({ uptime_in_seconds: 1 }), []);
  assert.deepEqual(nodeFindings([{ address: 'silent' }]), []);
});

test('restarts and dropped log lines are reported for ten minutes', () => {
  const after = (seconds: number) => ({
    supervisor_restarts: 2,
    uptime_in_seconds: seconds,
    dropped_log_lines: 7,
    last_log_drop_time: NOW_SECONDS - seconds,
  });
  assert.match(
    found(after(599)).join('\n'),
    /^node-1 crashed or hung .*2 restarts.*\nThe log of node-1 .* 7 lines$/,
  );
  assert.deepEqual(found(after(601)), []);
});

test('nodes with the same fault share a finding, and the calls of missing commands are added up', () => {
  const [reload, commands, ...others] = found(
    { reload_refused: 1, unsupported_lpush: 'calls=2', 'unsupported_function|load': 'calls=1' },
    { reload_refused: 0 },
    { reload_refused: 1, unsupported_lpush: 'calls=3' },
  );
  assert.match(reload, /refused on node-1 and node-3\./);
  assert.match(commands, /: LPUSH \(5 calls\) and FUNCTION LOAD \(1 call\)\./);
  assert.deepEqual(others, []);
});

test('commands that only an earlier build lacks call for an upgrade', () => {
  const remedyFor = (command: string) =>
    nodeFindings([{ address: 'node-1', infoFields: new Map([[`unsupported_${command}`, 'calls=1']]) }])[0]
      .remedy;
  assert.match(remedyFor('hset'), /^Upgrade all nodes/);
  assert.match(remedyFor('lpush'), /keep it on Redis/);
});

test('the connections of a client that delays deletes are added up across nodes, and its name stays text', () => {
  const web = 'name=web,`1`\u001b';
  assert.deepEqual(
    found(
      {
        delaying_client_0: 'delays=1,total_ms=500,seconds_ago=0,connected=0,addr=[::1]:4000,name=',
        delaying_client_1: `delays=2,total_ms=400,seconds_ago=9,connected=1,addr=10.0.0.5:4001,${web}`,
      },
      { uptime_in_seconds: 1 },
      { delaying_client_0: `delays=3,total_ms=800,seconds_ago=2,connected=1,addr=10.0.0.5:4002,${web}` },
    ),
    [
      'Deletes on node-1 and node-3 have had to wait for the near cache of ' +
        'the client "web,\\u00601\\u0060\\u001b" at 10.0.0.5:4002 (5 times on 2 connections, 1.2 s in total, most recently 2 s ago) and ' +
        'an unnamed client at [::1]:4000 (1 time, 0.5 s in total, most recently 0 s ago, now disconnected)',
    ],
  );
});

test('the remedy for delayed deletes says how to find out which client it is', () => {
  const remedyFor = (identity: string): string => {
    const entry = `delays=1,total_ms=500,seconds_ago=0,connected=1${identity}`;
    return nodeFindings([{ address: 'node', infoFields: new Map([['delaying_client_0', entry]]) }])[0].remedy;
  };
  assert.match(remedyFor(',addr=10.0.0.5:4000,name=web'), /event loop.*close\(\).*`near: false`$/);
  assert.match(remedyFor(',addr=10.0.0.5:4000,name='), /`connection.clientName`$/);
  assert.match(remedyFor(''), /`\+client\|list`/);
});

test('evicted sets and sorted sets are reported, but other evicted keys are not', () => {
  const evicted = (sets: number, sorted: number) => ({
    evicted_keys: 9,
    evicted_sets: sets,
    evicted_sorted_sets: sorted,
  });
  assert.match(
    found(evicted(2, 0), evicted(0, 0), evicted(0, 1)).join(),
    /^node-1 and node-3 evicted 2 sets and 1 sorted set\. .* stale values/,
  );
  assert.match(found(evicted(0, 200)).join(), /evicted 200 sorted sets\. /);
  assert.match(found(evicted(1, 0)).join(), /evicted 1 set\. /);
});

test('a full collection is reported with its key, which stays text', () => {
  const full = (key: string) => ({ refused_writes_full_collection: 2, last_full_collection: key });
  assert.match(
    found(full('"tag:`a`"'), { refused_writes_full_collection: 0 }, full('')).join(),
    /^node-1 and node-3 refused 4 writes, .* that was "tag:\\x60a\\x60"$/,
  );
  assert.match(found(full('')).join(), /The node's log names the key$/);
});
