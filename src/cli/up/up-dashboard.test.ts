import assert from 'node:assert/strict';
import { it, type TestContext } from 'vitest';
import { startNode } from '../../server/index.js';
import { startOwnDashboard } from './up-dashboard.js';

async function started(t: TestContext, port: number, password = '') {
  const node = await startNode({ port: 0, password, maxMemoryBytes: 16 * 1024 * 1024 });
  t.onTestFinished(() => node.stop());
  const nodes = [{ host: node.host, port: node.port }];
  const { dashboard, text } = await startOwnDashboard({ nodes, access: { password }, port });
  assert.ok(dashboard, text);
  t.onTestFinished(() => dashboard.close());
  return { url: dashboard.url, text };
}

it('the dashboard moves to a free port if its port is in use, and says so', async (t) => {
  const first = await started(t, 0);
  assert.equal(first.text, `Open the dashboard at ${first.url}`);
  const { port } = new URL(first.url);
  const second = await started(t, Number(port));
  assert.equal(second.text, `Open the dashboard at ${second.url} (port ${port} is in use)`);
  assert.equal((await fetch(second.url, { method: 'HEAD' })).status, 200);
});

it('the dashboard requires the password of the nodes', async (t) => {
  const { url, text } = await started(t, 0, 'open sesame');
  assert.match(text, /\nLog in with any user name and the password of the cache\.$/);
  const statusWith = async (password: string) =>
    (await fetch(url, { method: 'HEAD', headers: { authorization: `Basic ${btoa(`me:${password}`)}` } }))
      .status;
  assert.deepEqual([await statusWith(''), await statusWith('open sesame')], [401, 200]);
});
