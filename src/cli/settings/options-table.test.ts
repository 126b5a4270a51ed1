import assert from 'node:assert/strict';
import { describe, it } from 'vitest';
import { type optionRanges, resolve } from '../../server/index.js';
import { defaultText, optionGroups } from './option-spec.js';
import { optionNames, optionSpec, optionsTable } from './options-table.js';
import { variableOf } from './variables.js';

describe('the options table', () => {
  it('has names from which the flag, the environment variable and the file key can be derived', () => {
    for (const name of optionNames) assert.match(name, /^[a-z]+(-[a-z]+)*$/);
    assert.equal(variableOf('tracking-table-max-bytes'), 'NUTHATCH_TRACKING_TABLE_MAX_BYTES');
    // Commander treats --no-x as the negation of --x.
    assert.ok(!optionNames.some((name) => name.startsWith('no-')));
  });

  it('has a description and a group for each option, and no empty groups', () => {
    for (const name of optionNames) {
      const { help, group } = optionSpec(name);
      assert.match(help, /^[A-Z].*[^.]$/, name);
      assert.ok(optionGroups.includes(group), name);
    }
    for (const group of optionGroups) {
      assert.ok(
        optionNames.some((name) => optionSpec(name).group === group),
        group,
      );
    }
  });

  it('has defaults that can be formatted and parsed back', () => {
    for (const name of optionNames) {
      const { kind, default: value } = optionSpec(name);
      if (kind.secret || kind.format(value) === '') continue;
      assert.deepEqual(kind.parse(kind.format(value)), { value }, name);
    }
    assert.equal(defaultText(optionsTable['max-memory']), '50% of the memory of the machine or container');
    assert.equal(defaultText(optionsTable['tracking-table-max-bytes']), '1/32 of `max-memory`');
    assert.equal(defaultText(optionsTable['idle-timeout']), 'off');
  });

  it('accepts only values that the node accepts too', () => {
    const atLimits: readonly [
      kind: { parse(text: string): unknown },
      option: keyof typeof optionRanges,
      text: string,
    ][] = [
      [optionsTable['max-value'].kind, 'maxBulkBytes', '512mb'],
      [optionsTable['max-clients-memory'].kind, 'maxClientsBytes', 'auto'],
      [optionsTable['max-clients-memory'].kind, 'maxClientsBytes', 'off'],
      [optionsTable['tracking-table-max-bytes'].kind, 'trackingTableBytes', 'auto'],
      [optionsTable['slowlog-threshold'].kind, 'slowlogThresholdUs', 'off'],
      [optionsTable['slowlog-threshold'].kind, 'slowlogThresholdUs', '1h'],
      [optionsTable['idle-timeout'].kind, 'idleTimeoutMs', 'off'],
      [optionsTable['idle-timeout'].kind, 'idleTimeoutMs', '24d'],
    ];
    for (const [kind, option, text] of atLimits) {
      const parsed = kind.parse(text) as { value: number };
      assert.equal(resolve({ [option]: parsed.value })[option], parsed.value, `${option} ${text}`);
    }
  });
});
