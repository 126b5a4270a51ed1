import { cpSync, mkdirSync, readdirSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { checkout } from '../docs/page.js';
import { generatePrismaClient } from './differential/queries.js';

export const ORMS = join(checkout, 'test', 'postgres', 'orms');

/** Installs the ORMs and the built package in a directory, copies these files of orms/ there, and generates the client of Prisma. */
export async function installOrms(
  project: string,
  files: readonly string[],
  prismaSchema: string,
): Promise<void> {
  const modules = join(project, 'node_modules');
  mkdirSync(modules);
  for (const name of readdirSync(join(ORMS, 'node_modules')))
    if (!name.startsWith('.')) symlinkSync(join(ORMS, 'node_modules', name), join(modules, name), 'junction');
  for (const path of ['package.json', 'dist/commonjs'])
    cpSync(join(checkout, path), join(modules, 'nuthatch', path), { recursive: true });
  for (const name of files) cpSync(join(ORMS, name), join(project, name));
  writeFileSync(join(project, 'package.json'), '{ "type": "module" }');
  writeFileSync(join(project, 'schema.prisma'), prismaSchema);
  await generatePrismaClient(project);
}
