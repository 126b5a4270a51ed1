/**
 * Builds the application in the current directory for production. Its app.mjs exports the function `main`, which its main.mjs
 * calls. Afterwards, OUTPUT/main.mjs does the same.
 *
 *   node build.mjs TOOL OUTPUT
 */
import { cpSync, writeFileSync } from 'node:fs';
import { join, resolve } from 'node:path';

const [tool, output] = process.argv.slice(2);

const tools = {
  nitro: () => nitro({}),
  'nitro, inlined': () => nitro({ inline: ['nuthatch'] }),
  // The development server of Nitro and Nuxt imports the resolved files in this way.
  'nitro, not traced': () => nitro({ trace: false }),
  'vite, inlined': () => vite(output, { noExternal: true }),
  'vite and nft': async () => {
    await vite('built', {});
    await trace('built/main.mjs');
  },
  nft: () => trace('main.mjs'),
};

async function nitro(externals) {
  const { build, createNitro, prepare } = await import('nitropack');
  const instance = await createNitro({
    compatibilityDate: '2025-01-01',
    preset: 'node-listener',
    plugins: [resolve('plugin.mjs')],
    output: { dir: output },
    externals,
  });
  writeFileSync('plugin.mjs', "import { main } from './app.mjs';\nexport default main;\n");
  await prepare(instance);
  await build(instance);
  await instance.close();
  writeFileSync(join(output, 'main.mjs'), "import './server/index.mjs';\n");
}

async function vite(outDir, ssr) {
  const { build } = await import('vite');
  await build({
    ssr,
    build: { ssr: 'main.mjs', outDir, rolldownOptions: { output: { entryFileNames: 'main.mjs' } } },
  });
}

/** Copies the files that a program needs, as Vercel and Netlify do. */
async function trace(program) {
  const { nodeFileTrace } = await import('@vercel/nft');
  for (const file of (await nodeFileTrace([program])).fileList) cpSync(file, join(output, file));
  if (program !== 'main.mjs') writeFileSync(join(output, 'main.mjs'), `import './${program}';\n`);
}

await tools[tool]();
