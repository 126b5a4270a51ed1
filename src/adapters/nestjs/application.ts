/**
 * Tells `@Cached` which instances are the only ones of their class. NestJS has no public way to ask that without importing it, so
 * this file reads the records of its container. If they are not available, `@Cached` only notices a second instance.
 */
import { checkIsSingleton } from './default-key.js';

export const APPLICATION = 'NUTHATCH_APPLICATION';

/** The parts of NestJS's record of a provider or a controller. NestJS calls a factory as a method of that record. */
export interface ProviderRecord {
  readonly host?: { distance: number; readonly container?: Container };
  readonly metatype?: { readonly prototype?: object } | null;
  /** The instance that belongs neither to a request nor to a consumer. */
  readonly instance?: unknown;
  readonly isTransient?: boolean;
  isDependencyTreeStatic(): boolean;
}

type Records = ReadonlyMap<unknown, ProviderRecord>;

interface Container {
  getModules(): ReadonlyMap<
    unknown,
    Record<'providers' | 'controllers' | 'injectables' | 'middlewares', Records>
  >;
}

export function createApplication(this: ProviderRecord | undefined): Application | undefined {
  const container = this?.host?.container;
  return typeof container?.getModules === 'function' ? new Application(container) : undefined;
}

export class Application {
  readonly #container: Container;

  constructor(container: Container) {
    this.#container = container;
  }

  /** Returns false if the instance belongs to a request or a consumer, or if its class has another provider. */
  isSingleton(instance: object): boolean {
    const records = this.#records().filter(({ metatype }) => metatype === instance.constructor);
    return records.length === 1 && !records[0].isTransient && records[0].instance === instance;
  }

  /** A request-scoped provider has no instance yet, but its mistake should not wait for the first request. */
  onModuleInit(): void {
    for (const record of this.#records()) {
      const prototype = record.metatype?.prototype;
      if (prototype !== undefined) checkIsSingleton(prototype, () => record.isDependencyTreeStatic());
    }
  }

  #records(): ProviderRecord[] {
    return [...this.#container.getModules().values()].flatMap((module) =>
      [module.providers, module.controllers, module.injectables, module.middlewares].flatMap((records) => [
        ...records.values(),
      ]),
    );
  }
}
