/**
 * The place of a value in the history: the term of its leader, then its version. A position names one value, since a
 * leader publishes one value per version.
 */
export interface Position {
  readonly term: number;
  readonly version: number;
}

/** Undefined is before all others. */
export function isLater(a: Position | undefined, b: Position | undefined): boolean {
  if (a === undefined || b === undefined) return a !== undefined;
  return a.term > b.term || (a.term === b.term && a.version > b.version);
}

export function isSamePosition(a: Position | undefined, b: Position | undefined): boolean {
  return a?.term === b?.term && a?.version === b?.version;
}

/** For logs: 't3 v17'. */
export function positionText(position: Position | undefined): string {
  return position === undefined ? 'nothing' : `t${position.term} v${position.version}`;
}
