import assert from 'node:assert/strict';
import { test } from 'vitest';
import { ForeignError } from '../connection/node-errors.js';
import { examine } from '../doctor/doctor.js';
import { summarize } from '../view/cluster-summary.js';
import { nodesNamed, topologyOf, type ViewChanges, viewOf } from '../view/fake-cluster.testkit.js';
import { DASHBOARD } from '../view/observer.js';
import { clusterHealth, cutOffHealth, LastingFindings } from './health.js';

const nodes = nodesNamed(6);
const topology = topologyOf({ shards: 3, replicas: 1, nodes });
const [primary, replica] = [topology.shards[1].primary, topology.shards[1].replicas[0]].map(
  (copy) => 1 + nodes.findIndex(({ node }) => node === copy?.node),
);

function healthOf(changes: ViewChanges) {
  const view = viewOf(topology, nodes, changes);
  const summary = summarize(view, DASHBOARD);
  return clusterHealth(view, summary, examine(view, summary, { observer: DASHBOARD }));
}

test('the status line promises a failover only if one can happen', () => {
  assert.equal(healthOf({}).title, 'Healthy');
  assert.equal(healthOf({ away: [replica] }).title, 'Degraded');
  assert.equal(healthOf({ away: [primary] }).title, 'Failing over');
  assert.notEqual(healthOf({ away: [primary, replica] }).title, 'Failing over');
  const refused = healthOf({ refusing: [primary] });
  assert.equal(refused.title, 'Degraded');
  assert.doesNotMatch(JSON.stringify(refused), /this command/);
});

test('a new risk is shown once it has lasted, and a problem at once', () => {
  const [old, risk, problem] = (['risky', 'risky', 'wrong'] as const).map((level, i) => ({
    kind: 'replica-missing' as const,
    level,
    what: '',
    remedy: '',
    shard: i,
  }));
  const findings = new LastingFindings();
  assert.deepEqual(findings.of([old], 0), [old]);
  assert.deepEqual(findings.of([old, risk, problem], 1000), [old, problem]);
  assert.deepEqual(findings.of([risk], 3000), [risk]);
});

test('a shard whose primary has exited is down if no replica can take over, even if no node has declared it dead', () => {
  const view = viewOf(topology, nodes, { refusing: [primary, replica] });
  const exited = view.nodes.map((report) =>
    report.status === undefined ? { ...report, problemKind: 'nothing-listens' as const } : report,
  );
  const summary = summarize({ ...view, nodes: exited });
  assert.equal(summary.state, 'down');
  assert.equal(clusterHealth({ ...view, nodes: exited }, summary, []).title, 'Partly down');
});

test('a node that rejects the login, and a server that is not a node, are not reported as failures of the network', () => {
  assert.match(JSON.stringify(healthOf({ refusing: [primary] })), /update the dashboard's password file/);
  assert.equal(
    cutOffHealth(new ForeignError('not-nuthatch', 'It is Redis.'), 1).title,
    'Not a Nuthatch node',
  );
});

test('a node that no other node reaches is reported only if that lasts', () => {
  const cutOff = [{ level: 'wrong', kind: 'node-cut-off', what: '', remedy: '' } as const];
  const findings = new LastingFindings();
  findings.of([], 0);
  assert.deepEqual([findings.of(cutOff, 1000), findings.of(cutOff, 3000)], [[], cutOff]);
});
