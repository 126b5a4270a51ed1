import type { Refusal } from '../../topology/index.js';
import type { NewerFormat } from './format.js';

/** The error for a data directory that cannot be used. Its message says what to do. */
export class MetaError extends Error {
  override readonly name = 'MetaError';
  readonly code: 'META_LOCKED' | 'META_DAMAGED' | 'META_NEWER' | 'META_IO';

  constructor(code: MetaError['code'], message: string, options?: ErrorOptions) {
    super(message, options);
    this.code = code;
  }
}

/** A voter that has lost its votes could vote twice, so it must come back as a new node. */
export function damaged(folder: string, problem: string): MetaError {
  return new MetaError(
    'META_DAMAGED',
    `The directory ${folder} cannot be used: ${problem}. The node's votes may be lost, so it cannot keep its identity. ` +
      'Remove the directory and start the node again. It will join the cluster as a new node.',
  );
}

export function unreadable(folder: string, file: string, why: Refusal | NewerFormat): MetaError {
  if (!('isNewer' in why)) return damaged(folder, `${file} is damaged: ${why.refused}`);
  return new MetaError(
    'META_NEWER',
    `The directory ${folder} cannot be used: ${file} ${why.refused}. A newer version of Nuthatch wrote it. Start the node with that version, and keep the directory, because it holds the node's votes.`,
  );
}
