#!/usr/bin/env node
// The command `nuthatch`. It is here and not in dist/, so that npm finds it in a checkout that is not built yet.

import { existsSync } from 'node:fs';

if (process.argv[2] === 'start' || process.argv[2] === 'up') {
  // A SIGHUP that arrives while the program is loading must not end it. The settings have not been read at that point.
  process.on('SIGHUP', () => {});
  // Log rotation often sends SIGUSR1, on which Node.js would open a debugger that needs no password.
  process.on('SIGUSR1', () => {});
}

const program = new URL('../dist/commonjs/command.js', import.meta.url);
if (existsSync(program)) {
  await import(program.href);
} else {
  process.stderr.write('This checkout is not built yet: run npm start, or npm run build.\n');
  process.exitCode = 69;
}
