import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { test } from 'vitest';
import { commandsPage } from './commands-page.js';
import { type CommandSpec, commandTable } from './index.js';

const page = new URL('../../docs/reference/commands.md', import.meta.url);

test('docs/reference/commands.md is up to date', () => {
  assert.equal(
    readFileSync(page, 'utf8'),
    commandsPage(),
    'the page is outdated. Run: node scripts/commands-page.mjs',
  );
});

test('the page names each command except HELP, and those that have another page', () => {
  const text = commandsPage();
  for (const spec of commandTable as readonly CommandSpec[]) {
    const names = spec.subcommands?.map(({ name }) => name.replace('|', ' ')) ?? [spec.name];
    for (const name of names.filter((one) => !one.endsWith(' help') && !/^(lease\.|hotkeys)/.test(one)))
      assert.match(text, new RegExp(`\`${name.toUpperCase()}[ \`]`));
  }
});

test('docs/reference/protocol.md has a row for each LEASE command', () => {
  const text = readFileSync(new URL('../../docs/reference/protocol.md', import.meta.url), 'utf8');
  for (const { name } of commandTable)
    if (name.startsWith('lease.')) assert.match(text, new RegExp(`^\\| \`${name.toUpperCase()}[ \`]`, 'm'));
});
