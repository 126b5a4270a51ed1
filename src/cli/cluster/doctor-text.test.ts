import assert from 'node:assert/strict';
import { describe, it } from 'vitest';
import { examine, summarize } from '../../admin/index.js';
import { nodesNamed, topologyOf, viewOf } from '../../admin/view/fake-cluster.testkit.js';
import { painter } from '../terminal/text-style.js';
import { doctorText } from './doctor-text.js';

const nodes = nodesNamed(6);
const topology = topologyOf({ shards: 3, replicas: 1, nodes });

describe('cluster doctor', () => {
  it('says so if it has found nothing', () => {
    assert.equal(doctorText([], 6, 80, painter(false)), 'ok  No problems or risks were found on 6 nodes.\n');
  });

  it('prints the findings marked wrong first, and fits into the terminal', () => {
    const view = viewOf(topology, nodes, { away: [6], skewMs: { 2: 3000 } });
    const text = doctorText(examine(view, summarize(view)), 6, 50, painter(false));
    assert.ok(text.startsWith('wrong  10.0.0.6:6379 does not answer'));
    assert.ok(text.indexOf('wrong') < text.indexOf('risky'));
    for (const line of text.split('\n')) assert.ok(line.length <= 50, line);
  });
});
