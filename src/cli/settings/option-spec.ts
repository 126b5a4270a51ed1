/** Defines how an option of `nuthatch start` is described. The options themselves are in options-table.ts. */
import { file, type Kind } from './option-kinds.js';

export interface OptionSpec<T = unknown> {
  readonly kind: Kind<T>;
  readonly default: T;
  /** A note that the help appends to the default. It replaces the default if that is `auto` or empty. */
  readonly defaultNote?: string;
  readonly group: OptionGroup;
  /** The description. It begins with a capital letter, has no final full stop, and must be clear on its own. */
  readonly help: string;
  /** False if the option cannot be set in the configuration file. The default is true. */
  readonly inFile?: boolean;
}

/** The groups of options, in the order in which the help shows them. */
export const optionGroups = [
  'Network',
  'Cluster',
  'Memory',
  'Authentication and TLS',
  'Clients',
  'Logging',
  'Diagnostics',
  'Startup and shutdown',
] as const;
export type OptionGroup = (typeof optionGroups)[number];

/** Returns the default as the help shows it, or an empty string if the option has none. */
export function defaultText({ kind, default: value, defaultNote }: OptionSpec): string {
  const text = kind.format(value);
  if (defaultNote === undefined) return text;
  return text === 'auto' || text === '' ? defaultNote : `${text} ${defaultNote}`;
}

/** Describes an option whose value is the path of a PEM file. */
export function pemFile(help: string): OptionSpec<string> {
  return option({ kind: file(), default: '', group: 'Authentication and TLS', help });
}

/** Returns `spec` unchanged. It exists so that the compiler checks the type of the default against the kind. */
export function option<const T>(spec: OptionSpec<T> & { readonly default: NoInfer<T> }): OptionSpec<T> {
  return spec;
}
