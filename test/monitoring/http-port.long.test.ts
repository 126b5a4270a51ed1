/** `nuthatch start --http-port`. test/deployment/deployment.long.test.ts runs it with `--processes`. */
import assert from 'node:assert/strict';
import { describe, it } from 'vitest';
import { fetchPage } from '../harness/http-pages.js';
import { freeClusterPorts } from '../harness/ports.js';
import { nuthatch, withNode } from '../harness/run-nuthatch.js';

const LIST_MODULES =
  'data:text/javascript,process.on("exit", () => console.error(process.moduleLoadList.join()))';

describe('--http-port', { concurrent: true }, () => {
  it('shows the port in the banner, and names the flag if the port is in use', () =>
    withNode(['--http-port', '0', '--log-format', 'human'], async (node) => {
      const [, url, port] = await node.printed(/readiness +(http:\S+:(\d+)\/readyz)\n/);
      assert.equal(await fetchPage(url), '200 ready: standalone node\n');
      const second = ['start', '--max-memory', '16mb', '--http-port', port];
      const refusals = await Promise.all([
        nuthatch([...second, '--port', '0', '--free-port']),
        nuthatch([...second, '--port', String(await freeClusterPorts()), '--processes', '1']),
      ]);
      for (const { code, stderr } of refusals) {
        assert.match(
          stderr,
          new RegExp(`^Port ${port} on 127.0.0.1 is already in use.*\n.*with --http-port\\.\n$`),
        );
        assert.equal(code, 69);
      }
    }));

  it('is the only reason for which a node loads node:http', async () => {
    const loadsHttp = (args: string[]): Promise<boolean> =>
      withNode(
        args,
        async (node) => {
          node.signal('SIGTERM');
          return /NativeModule http,/.test((await node.ended).stderr);
        },
        { nodeArgs: ['--import', LIST_MODULES] },
      );
    assert.deepEqual(await Promise.all([loadsHttp([]), loadsHttp(['--http-port', '0'])]), [false, true]);
  });
});
