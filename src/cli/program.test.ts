import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { describe, it } from 'vitest';
import { allHelp, createProgram, version } from './program.js';
import { configurationPage } from './settings/configuration-page.js';
import { flagOf, optionNames } from './settings/options-table.js';
import { variableOf } from './settings/variables.js';

const read = (path: string) => readFileSync(new URL(`../../${path}`, import.meta.url), 'utf8');

describe('the command line', () => {
  it('prints the help in test/golden/help.txt (regenerate it with `node scripts/configuration-page.mjs`)', async () => {
    assert.equal(await allHelp(100), read('test/golden/help.txt'));
  });

  it('prints help that fits into 80 columns', async () => {
    const lines = (await allHelp(80)).split('\n');
    assert.deepEqual(
      lines.filter((line) => line.length > 80),
      [],
    );
  });

  it('has a flag for each option in the table, and a --no- flag for boolean options', async () => {
    const start = (await createProgram()).commands.find((command) => command.name() === 'start');
    const flags = start?.options.map((option) => option.long) ?? [];
    for (const name of optionNames) assert.ok(flags.includes(flagOf(name)), name);
    assert.ok(flags.includes('--no-status'));
  });

  it('reports the version from package.json', () => {
    assert.equal(version, (JSON.parse(read('package.json')) as { version: string }).version);
  });
});

describe('docs/reference/configuration.md', () => {
  it('is up to date (regenerate it with `node scripts/configuration-page.mjs`)', () => {
    assert.equal(read('docs/reference/configuration.md'), configurationPage());
  });

  it('names every option and variable', () => {
    const page = configurationPage();
    for (const name of optionNames) {
      assert.ok(page.includes(`### ${name}\n`));
      assert.ok(page.includes(variableOf(name)));
    }
  });
});
