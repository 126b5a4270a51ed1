/** The dashboard and the doctor explain the nodes of the previous release, and released dashboards explain current nodes. */

import assert from 'node:assert/strict';
import { type TestContext, test } from 'vitest';
import { Viewer } from '#src/admin/dashboard/viewer.testkit.js';
import type { Finding } from '#src/admin/doctor/finding.js';
import { freePort } from '../harness/ports.js';
import { ProcessCluster } from '../harness/process-cluster.js';
import {
  buildRelease,
  missingRelease,
  PREVIOUS_RELEASE,
  RELEASES,
  type Release,
} from '../harness/releases.js';
import { Command, nuthatch } from '../harness/run-nuthatch.js';
import { skipFor } from '../harness/skip.js';

for (const commit of RELEASES) {
  const options = skipFor(missingRelease(commit));

  test(`the doctor recognizes a standalone node of ${commit}`, options, async (t) => {
    const port = `${await freePort()}`;
    const node = new Command(['start', '--port', port], await buildRelease(commit));
    t.onTestFinished(() => node.signal('SIGKILL'));
    await node.printed(/ready on /);
    const { code, stdout, stderr } = await nuthatch(['cluster', 'doctor', '--port', port]);
    assert.equal(code, 0, stderr);
    assert.match(stdout, /^ok {2}No problems or risks were found on 1 node\./);
  });
}

test(
  `a hand-over, a failover and a shutdown in ${PREVIOUS_RELEASE} are explained`,
  skipFor(missingRelease(PREVIOUS_RELEASE)),
  async (t) => checkExplanations(t, { nodes: await buildRelease(PREVIOUS_RELEASE) }),
);

test(
  `current nodes are explained in the same words, also by the dashboard of ${PREVIOUS_RELEASE}`,
  skipFor(missingRelease(PREVIOUS_RELEASE)),
  async (t) => checkExplanations(t, { secondDashboard: await buildRelease(PREVIOUS_RELEASE) }),
);

async function checkExplanations(
  t: TestContext,
  releases: { nodes?: Release; secondDashboard?: Release },
): Promise<void> {
  const release = releases.nodes;
  const cluster = new ProcessCluster();
  t.onTestFinished(() => cluster.stop());
  await cluster.create(2, release);
  const watch = async (version?: Release): Promise<Viewer> => {
    const flags = ['--dashboard-port', '0', '--port', `${cluster.nodes[0].port}`];
    const dashboard = new Command(['dashboard', ...flags], version);
    t.onTestFinished(() => dashboard.signal('SIGKILL'));
    return new Viewer((await dashboard.printed(/http:\S+/))[0]);
  };
  const viewers = [await watch()];
  if (releases.secondDashboard !== undefined) viewers.push(await watch(releases.secondDashboard));
  const shows = (sentence: string) =>
    Promise.all(
      viewers.map((one) => one.until(({ events }) => events.some(({ text }) => text === sentence))),
    );
  const showsHealth = () =>
    Promise.all(viewers.map((one) => one.until(({ health }) => health.title === 'Healthy')));
  const [{ layout }] = await showsHealth();
  const copy = (shard: number, part: string) => {
    const { address, port } =
      layout?.nodes.find((one) => one.shard === shard && one.part === part) ?? assert.fail();
    return { address, process: cluster.nodes.find((one) => one.port === port) ?? assert.fail() };
  };
  const [a, b] = [copy(1, 'primary'), copy(1, 'replica')];
  await shows('The cluster was created.');

  const handOver = await a.process.command('failover', '1');
  assert.equal(handOver.code, 0, handOver.stderr);
  await shows(`${a.address} handed shard 1 over to ${b.address}.`);
  await cluster.healthy();
  await showsHealth();

  await b.process.stop('SIGKILL');
  // The duration is approximate if the node was already slow to answer a poll when it was killed.
  for (const viewer of viewers)
    await viewer.untilEvent(new RegExp(`^Shard 1 failed over to ${a.address} in (about )?[\\d.]+ s\\.$`));
  const doctor = await a.process.command('doctor', '--json');
  const findings: Finding[] = JSON.parse(doctor.stdout).findings;
  assert.equal(doctor.code, 1);
  assert.equal(findings.find(({ kind }) => kind === 'replica-missing')?.shard, 1);
  const down = findings.find(({ kind }) => kind === 'node-down');
  assert.equal(down?.problemKind, 'nothing-listens');
  assert.ok(down.what.includes(`${b.address} does not answer`), down.what);

  await b.process.start(release ?? {});
  await shows(`${b.address} restarted and rejoined the cluster.`);
  const stopping = copy(2, 'replica');
  await stopping.process.stop('SIGTERM');
  await shows(`${stopping.address} stopped replicating shard 2 to shut down.`);
}
