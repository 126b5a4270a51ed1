import assert from 'node:assert/strict';
import { describe, it } from 'vitest';
import { Screen } from '../terminal/screen.js';
import { NodeLog } from './log.js';

describe('the human-readable log of a supervisor', () => {
  it('marks the lines of each node with its port, and escapes them', async () => {
    const lines: string[] = [];
    const screen = new Screen({ write: (text) => lines.push(text.replace(/^\[[\d:]+\] /, '')) });
    const log = new NodeLog({ level: 'warn', format: 'human', color: false, screen });
    await log.open();
    log.warn('of the supervisor');
    // A node may have been given another level with CONFIG SET.
    log.relay(
      6380,
      JSON.stringify({ level: 'info', time: new Date(), pid: 7, message: 'a\n\u001b[2J', ms: 3 }),
    );
    log.relay(6381, '{"level":"info","mess');
    assert.deepEqual(lines, [
      'WARN: of the supervisor\n',
      'INFO: [6380] a\\n\\u001b[2J {"ms":3}\n',
      'WARN: [6381] {"level":"info","mess\n',
    ]);
  });
});
