import assert from 'node:assert/strict';
import { setTimeout as sleep } from 'node:timers/promises';
import { describe, it } from 'vitest';
import { nodeNamed, wellStatus } from '../../admin/view/fake-cluster.testkit.js';
import type { MemberStatus } from '../../server/index.js';
import { loadSettings } from '../settings/settings.js';
import { warnIfAlone } from './other-machines.js';

/** Returns the warnings of a node that has a sibling, and sees these other members. */
async function warningsOf(port: string, join: string, others: Record<string, MemberStatus['state']>) {
  const { settings } = await loadSettings({ port, join }, {});
  const states = { '127.0.0.1:7000': 'alive', '127.0.0.1:7001': 'alive', ...others } as const;
  const members = Object.entries(states).map(([address, state]) => ({ ...nodeNamed(1), address, state }));
  const cluster = { status: async () => ({ ...wellStatus(nodeNamed(1), undefined), members }) };
  const warnings: string[] = [];
  warnIfAlone(cluster, { settings, ports: [7000, 7001] }, { warn: (text) => void warnings.push(text) }, 1);
  // Timers with the same delay run in the order in which they were set.
  await sleep(1);
  return warnings.join();
}

describe('a machine whose nodes find only each other', () => {
  it('warns once, and names the bus addresses that do not answer', async () => {
    const warning = await warningsOf('7000', '127.0.0.1:7001,127.0.0.2:7000', {
      '127.0.0.2:7000': 'dead',
    });
    assert.match(warning, /^No other machine has answered at 127\.0\.0\.2:17000 within/);
    assert.equal(await warningsOf('7001', '127.0.0.1:7000,127.0.0.2:7000', {}), '');
  });

  it('does not warn if another machine answers, or if it was not told of any', async () => {
    assert.equal(await warningsOf('7000', '127.0.0.2:7000', { '127.0.0.3:7000': 'alive' }), '');
    assert.equal(await warningsOf('7000', '127.0.0.1:7001', {}), '');
  });
});
