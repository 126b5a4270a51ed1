/** An expected failure as a value: what is wrong and what to do, in one sentence. */
export interface Refusal {
  readonly refused: string;
}

export function isRefusal(result: object): result is Refusal {
  return 'refused' in result;
}

export function refusal(problems: readonly string[]): Refusal {
  return { refused: problems.join('; ') };
}

/** A value in a message, quoted and shortened. */
export function shown(value: unknown): string {
  if (typeof value === 'string')
    return JSON.stringify(value.length > 40 ? `${value.slice(0, 40)}...` : value);
  if (Array.isArray(value)) return 'a list';
  return typeof value === 'object' && value !== null ? 'an object' : String(value);
}
