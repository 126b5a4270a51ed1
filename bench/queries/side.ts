/** The sides of a comparison. Each has its own servers, so that no reader decodes the writes of another side's turn. */
import { createRequire } from 'node:module';
import { basename, dirname, isAbsolute, join } from 'node:path';
import { buildRelease } from '#test/harness/releases.js';
import { Deployment } from '../applications/deployment.js';
import { builtProgram, type Contender, findProgram } from '../node/servers.js';
import type { Commands, Setup, Traffic } from './application-process.js';
import type { QueriesOptions } from './main.js';
import { SCHEMA } from './workload.js';

export interface Variant {
  readonly title: string;
  readonly cacheServer?: Contender;
  /** A file from which the package is resolved. Without it, the variant does not use Nuthatch. */
  readonly build?: string;
}

/** Runs a command in an application process, and returns its result. */
export type Application = <Name extends keyof Commands>(
  name: Name,
  traffic: Traffic,
) => Promise<Awaited<ReturnType<Commands[Name]>>>;

/** Returns the plain pool, then this build, and then the baselines. */
export async function findVariants({ baselines, server }: QueriesOptions): Promise<Variant[]> {
  const variantOf = (title: string, program: string): Variant => {
    const cacheServer = findProgram(server ?? program, title, []);
    if (typeof cacheServer === 'string') throw new Error(cacheServer);
    return { title, cacheServer, build: program };
  };
  const variants = [{ title: 'no cache' }, variantOf('Nuthatch', builtProgram)];
  for (const baseline of baselines) {
    const program = isAbsolute(baseline) ? programIn(baseline) : (await buildRelease(baseline)).program;
    variants.push(variantOf(`Nuthatch ${basename(baseline)}`, program));
  }
  return variants;
}

function programIn(directory: string): string {
  const manifest = createRequire(join(directory, 'package.json')).resolve('nuthatch/package.json');
  return join(dirname(manifest), 'bin', 'nuthatch.mjs');
}

/** Starts the servers of each variant, and stops them and their applications after `work`. */
export async function withSides<T>(
  variants: readonly Variant[],
  work: (sides: Side[]) => Promise<T>,
): Promise<T> {
  const sides: Side[] = [];
  try {
    for (const variant of variants)
      sides.push(new Side(variant, await Deployment.start(variant.cacheServer)));
    await Promise.all(sides.map(({ deployment }) => deployment.postgres.sql(SCHEMA)));
    return await work(sides);
  } finally {
    await Promise.all(sides.map(({ deployment }) => deployment.stop()));
  }
}

export class Side {
  readonly variant: Variant;
  readonly deployment: Deployment;

  constructor(variant: Variant, deployment: Deployment) {
    this.variant = variant;
    this.deployment = deployment;
  }

  async start(setup: Partial<Setup> = {}): Promise<Application> {
    const script = new URL('./application-process.js', import.meta.url);
    const { ask } = await this.deployment.startScript(script, {
      client: 'pg',
      build: this.variant.build,
      ...setup,
    });
    return async (name, traffic) => ((await ask([name, traffic])) as { result: never }).result;
  }

  startMany(count: number, setup: Partial<Setup> = {}): Promise<Application[]> {
    return Promise.all(Array.from({ length: count }, () => this.start(setup)));
  }

  /** Starts two idle processes that become the reader and the spare, so that the measured ones do not. */
  async fillRoles(setup: Partial<Setup> = {}): Promise<void> {
    if (this.variant.build !== undefined) await this.startMany(2, setup);
  }
}
