/** A scene that `npm run tool -- show` can play. */
import type { Facts } from './scene.js';
import type { Screen } from './screen.js';

export interface Show {
  readonly title: string;
  /** Explains the scene in some lines. */
  readonly story: string;
  /** Says in a sentence what is real and what is simulated. */
  readonly reality: string;
  readonly ways: readonly string[];
  /** The titles of the table's columns, if the scene compares something other than products. */
  readonly columns?: readonly string[];
  /** The scene's own command line options, by name. */
  readonly options?: Readonly<Record<string, { readonly default: string; readonly help: string }>>;
  /** Why this machine cannot play the scene; undefined if it can. */
  problem(): string | undefined;
  /** The products that are installed, and a line for each one that is missing. */
  here(): { readonly ways: readonly string[]; readonly missing: readonly string[] };
  /** Describes a product in a line. */
  summaryOf(way: string): string;
  /** The column of a product on the screen is its index in `ways`. */
  play(ways: readonly string[], screen: Screen, options: ShowOptions): Promise<Facts[]>;
}

/** The value of each of a scene's own options. */
export type ShowOptions = Readonly<Record<string, string>>;
