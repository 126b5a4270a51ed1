import assert from 'node:assert/strict';
import { test } from 'vitest';
import type { BusStatus } from '../../server/index.js';
import { nodesNamed, topologyOf, viewOf } from '../view/fake-cluster.testkit.js';
import { rotationRisks } from './rotation-risks.js';

const nodes = nodesNamed(3);
const topology = topologyOf({ shards: 1, replicas: 2, nodes });
const idle = { hasSwappedSecrets: false, connections: 4, plainConnections: 0, secondarySecretConnections: 0 };

/** A missing part stands for a node that does not answer. */
function found(...parts: readonly Partial<BusStatus>[]): string {
  const says = parts.map((part, i) => [
    i + 1,
    { bus: { ...idle, tls: 'off', hasSecondarySecret: false, ...part } },
  ]);
  const view = viewOf(topology, nodes, { says: Object.fromEntries(says), away: parts.length < 3 ? [3] : [] });
  return rotationRisks(view.nodes)
    .map(({ what, remedy }) => `${what}. ${remedy}`)
    .join('\n');
}

test('the doctor names the pass of a change of the secret, and the nodes that are behind', () => {
  const first = { hasSecondarySecret: true };
  const second = { ...first, hasSwappedSecrets: true };
  assert.equal(found({}, {}, {}), '');
  assert.match(found(first, first, {}), /there is none on 10\.0\.0\.3:6379\. Finish/);
  assert.match(found(first, first, first), /^Pass 1 .* uses it\. Swap/);
  assert.match(found(first, first), /^Pass 1 .* uses it\. Make sure that the nodes that do not answer/);
  assert.match(
    found(second, second, { ...first, secondarySecretConnections: 2 }),
    /not been swapped on 10\.0\.0\.3:6379 since/,
  );
  assert.match(found(second, second, first), /^Pass 2 .*\. Remove/);
});

test('the doctor names the pass of turning on TLS, and the nodes that are behind', () => {
  const [accept, dial, required] = [{ tls: 'accept' }, { tls: 'dial' }, { tls: 'require' }] as const;
  assert.match(found(accept, accept, {}), /accept on 10\.0\.0\.1:6379, 10\.0\.0\.2:6379; off on 10\.0\.0\.3/);
  assert.match(found(accept, accept, accept), /^Pass 1 .* to dial/);
  assert.match(
    found(dial, { ...dial, plainConnections: 1 }, dial),
    /plain connections on 10\.0\.0\.2:6379\./,
  );
  assert.match(found(dial, dial, dial), /^Pass 2 .* to require/);
  assert.equal(found(required, required, required), '');
});

test('the doctor does not advise the next pass while a certificate would be refused', () => {
  const using = (root: string, trustedRoots: string[], expiresAtMs = Number.MAX_SAFE_INTEGER) =>
    ({ tls: 'accept', certificate: { ownRoots: [root], trustedRoots, expiresAtMs } }) as const;
  const [a, b] = [using('a', ['a', 'b']), using('b', ['a', 'b'])];
  assert.match(found(a, b, b), /^Pass 1 .* to dial/);
  assert.match(
    found(using('a', ['a']), a, b),
    /^Not all nodes trust the certificate of 10\.0\.0\.3:6379,.*Do not begin/s,
  );
  assert.match(
    found(a, using('a', ['a'], 1), a),
    /^The certificate of 10\.0\.0\.2:6379 has expired.*Do not begin/s,
  );
});

test('the doctor names the nodes whose users differ, among those that list them', () => {
  const risksOf = (...lists: (string | undefined)[]): string => {
    const reports = viewOf(topology, nodes).nodes.map((report, i) => ({
      ...report,
      ...(lists[i] && { users: lists[i] }),
    }));
    return rotationRisks(reports)
      .map(({ what }) => what)
      .join();
  };
  assert.equal(risksOf('a', undefined, 'a'), '');
  assert.match(risksOf('a', 'a', 'b'), /of 10\.0\.0\.3:6379 differ from those of 10\.0\.0\.1:6379/);
});
