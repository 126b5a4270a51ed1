#!/usr/bin/env node
import { CommanderError } from 'commander';
import { ExitCode } from './exit-codes.js';
import { runProgram } from './program.js';

// A node must keep serving clients even if its output is closed or its disk is full, so write errors are ignored.
process.stdout.on('error', () => {});
process.stderr.on('error', () => {});

runProgram(process.argv.slice(2)).catch((error: unknown) => {
  // Commander has already printed its message. It also throws after printing the help or the version, with code 0.
  if (!(error instanceof CommanderError)) throw error;
  process.exitCode = error.exitCode === 0 ? ExitCode.OK : ExitCode.USAGE;
});
