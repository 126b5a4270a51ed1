/**
 * Checks every `nuthatch` command line that the docs, the help and the alert rules tell people to type. bash splits each one into
 * words, and the real program must accept its command, flags and arguments. Nothing is executed, so this also covers the
 * inline code and the `no-run` blocks that docs.long.test.ts cannot run.
 */
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Command } from 'commander';
import { test } from 'vitest';
import { commandTable } from '#layers/resp';
import { allHelp, createProgram } from '#src/cli/program.js';
import { readFlagSpellings } from '#src/cli/usage/flag-spellings.js';
import { missing } from '../harness/servers.js';
import { skipFor } from '../harness/skip.js';
import { type Block, blocksOf, stepsOf } from './blocks.js';
import { checkout, readPages } from './page.js';

const skip = missing('bash');

/** Matches the arguments of a command, up to a comment, a redirection, the next command or the description in a help text. */
const COMMAND_LINE =
  /(?:^\s*|npx |[|;&(] *|-- |:0\.\d+\.\d+ )nuthatch((?: (?!\d?[<>]|[|;&#])(?:"[^"\n]*"|'[^'\n]*'|[^\s"';)])+)+)/gm;

test(
  'the program accepts every command line in the docs, the help and the alert rules',
  skipFor(skip),
  async () => {
    const alerts = ['alerts.yml', 'postgres-alerts.yml'].map((name) =>
      readFileSync(join(checkout, 'examples/monitoring', name), 'utf8'),
    );
    const help = await allHelp(1_000);
    const texts = [
      ...readPages().flatMap(([page, markdown]) => [
        ...blocksOf(page, markdown).flatMap(shellInput),
        ...inlineCode(markdown),
      ]),
      ...[...alerts, help].flatMap(inlineCode),
      ...(help.match(/^ {2}nuthatch .*/gm) ?? []),
    ];
    const lines = new Set(texts.flatMap((text) => [...text.matchAll(COMMAND_LINE)].map(([, line]) => line)));
    assert.ok(lines.size > 80, `${lines.size} command lines were found`);
    assert.deepEqual(await problemsOf([...lines]), []);
  },
);

test('the check finds lines that do not work', skipFor(skip), async () => {
  const lines = [' status', ' cluster status --wide', ' hotkeys 5', ' call DELETE a', " call DEL 'a\\0b'"];
  assert.equal((await problemsOf(lines)).length, lines.length);
});

function shellInput(block: Block): string[] {
  const steps = block.language === 'console' ? stepsOf(block).filter(({ prompt }) => prompt === '$') : [];
  const inputs = block.language === 'sh' ? [block.text] : steps.map(({ input }) => input);
  return inputs.map((input) => input.replace(/\\\n\s*/g, ''));
}

function inlineCode(text: string): string[] {
  return [...text.matchAll(/(?<!`)`([^`\n]+)`/g)].map(([, code]) => code);
}

/** Each of the `lines` is what follows the word `nuthatch`. */
async function problemsOf(lines: readonly string[]): Promise<string[]> {
  const script = lines.map((line) => `printf '%s\\0'${line}; echo`).join('\n');
  const split = execFileSync('bash', ['-fe'], { input: script, encoding: 'utf8' }).split('\0\n');
  const problems: string[] = [];
  for (const [index, line] of lines.entries()) {
    const problem = await problemOf(split[index].split('\0'));
    if (problem !== undefined) problems.push(`nuthatch${line}: ${problem}`);
  }
  return problems;
}

async function problemOf(words: readonly string[]): Promise<string | undefined> {
  if (words.some((word) => /\\(0|x00)/.test(word))) return 'A shell cannot pass a zero byte.';
  let problem: string | undefined;
  const program = await createProgram();
  const disarm = (command: Command): void => {
    command.configureOutput({ writeOut() {}, writeErr() {}, outputError: (text) => void (problem = text) });
    for (const subcommand of command.commands) disarm(subcommand);
    if (command.commands.length > 0) return;
    command.action(() => {
      const [name = '-'] = command.name() === 'call' ? command.args : [];
      if (name !== '-' && !commandTable.some((known) => known.name === name.toLowerCase()))
        problem = `${name} is not a command of the server.`;
    });
  };
  disarm(program);
  try {
    program.parse(readFlagSpellings(program, words), { from: 'user' });
  } catch (error) {
    // Text often names a command without its arguments.
    if (/missingArgument|optionMissingArgument/.test((error as { code: string }).code)) return undefined;
  }
  return problem;
}
