import assert from 'node:assert/strict';
import { test } from 'vitest';
import { examine } from '../doctor/doctor.js';
import { summarize } from '../view/cluster-summary.js';
import type { ClusterView } from '../view/cluster-view.js';
import { nodesNamed, topologyOf, viewOf } from '../view/fake-cluster.testkit.js';
import { withSupervisedAdvice } from './supervised-advice.js';

const nodes = nodesNamed(6);
const topology = topologyOf({ shards: 3, replicas: 1, nodes });
const addresses = nodes.map(({ host, port }) => `${host}:${port}`);
const ADVISES_START = /\b(re)?start (the|a|another|it|them)\b/i;

function remediesOf(view: ClusterView, supervised: readonly string[]): string {
  const summary = summarize(view);
  const findings = withSupervisedAdvice(examine(view, summary), summary, supervised);
  return findings.map(({ remedy }) => remedy).join('\n');
}

test('whichever supervised nodes are down, nobody is advised to start one', () => {
  for (let bits = 1; bits < 2 ** nodes.length - 1; bits++) {
    const away = nodes.flatMap((_, i) => ((bits >> i) & 1 ? [i + 1] : []));
    const view = viewOf(topology, nodes, { away });
    assert.match(remediesOf(view, []), ADVISES_START);
    assert.doesNotMatch(remediesOf(view, addresses), ADVISES_START);
    assert.match(remediesOf(view, addresses), /will be restarted automatically/);
  }
});

test('the advice stays as it is for a node that somebody else runs, or that a restart would not help', () => {
  const down = viewOf(topology, nodes, { away: [1] });
  assert.equal(remediesOf(down, addresses.slice(1)), remediesOf(down, []));
  const refusing = viewOf(topology, nodes, { refusing: [1] });
  assert.equal(remediesOf(refusing, addresses), remediesOf(refusing, []));
});

test('a node that has just been restarted needs neither a replacement nor more memory', () => {
  const [first, ...others] = topology.shards;
  const shards = [{ ...first, replicas: [] }, ...others];
  const view = viewOf({ ...topology, shards }, nodes);
  const infoFields = new Map([
    ['supervisor_restarts', '1'],
    ['uptime_in_seconds', '1'],
  ]);
  const reports = view.nodes.map((one) =>
    one.node === first.replicas[0].node ? { ...one, infoFields } : one,
  );
  const restarted = { ...view, nodes: reports };
  assert.match(remediesOf(restarted, []), /Start another node.*enough memory/s);
  assert.match(remediesOf(restarted, addresses), /become a replica again.*expected if you have killed/s);
});
