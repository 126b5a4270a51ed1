/** Version of the node's files. A newer file is not damaged, but cannot be read by this version of Nuthatch. */
import { type Refusal, readData, type Schema } from '../../topology/index.js';

export const FORMAT = 1;

export interface NewerFormat extends Refusal {
  readonly isNewer: true;
}

/** Reads JSON text whose field `format` is its version. */
export function parseVersioned<T extends object>(
  schema: Schema<T>,
  text: string,
  name: string,
): T | Refusal | NewerFormat {
  let value: unknown;
  try {
    value = JSON.parse(text);
  } catch {
    return { refused: `${name} is not valid JSON` };
  }
  const { format } = Object(value) as { format?: unknown };
  if (typeof format !== 'number' || format <= FORMAT) return readData(schema, value, name);
  return {
    refused: `has format ${format}, but this version reads only formats up to ${FORMAT}`,
    isNewer: true,
  };
}
