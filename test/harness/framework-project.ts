/** Creates a project that has installed the built package, and that can import the packages of test/adapters/frameworks. */
import { cpSync, existsSync, mkdirSync, mkdtempSync, readdirSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';

const checkout = fileURLToPath(new URL('../../../', import.meta.url));
export const frameworks = join(checkout, 'test', 'adapters', 'frameworks');

/** A value for the `skip` option of a test: false if the package is installed, or else how to install it. */
export function missingFramework(name: string): string | false {
  return !existsSync(join(frameworks, 'node_modules', name)) && `${name} is missing: npm run tool -- install`;
}

/**
 * Returns the directory of a new project, which the caller must remove.
 *
 * @param files Maps the names of the project's files to those of their sources in test/adapters/frameworks.
 * @param workspace A workspace of test/adapters/frameworks whose packages take precedence.
 */
export function createFrameworkProject(files: Readonly<Record<string, string>>, workspace = '.'): string {
  const project = mkdtempSync(join(tmpdir(), 'nuthatch-frameworks-'));
  const modules = join(project, 'node_modules');
  mkdirSync(modules);
  for (const source of [workspace, '.'].map((name) => join(frameworks, name, 'node_modules'))) {
    for (const name of readdirSync(source))
      if (!name.startsWith('.') && !existsSync(join(modules, name)))
        symlinkSync(join(source, name), join(modules, name), 'junction');
  }
  for (const path of ['package.json', 'dist/commonjs'])
    cpSync(join(checkout, path), join(modules, 'nuthatch', path), { recursive: true });
  for (const [name, source] of Object.entries(files)) cpSync(join(frameworks, source), join(project, name));
  writeFileSync(join(project, 'package.json'), '{}');
  return project;
}
