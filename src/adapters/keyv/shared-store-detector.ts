/**
 * Warns if Keyv instances with different namespaces use the same store. A store has only one namespace, and its methods are
 * not told which instance calls them, so it cannot keep their values apart.
 *
 * An application may also change the namespace of its only instance, or add a listener to the store. The detector therefore
 * recognizes a new instance by the pair of steps with which Keyv takes over a store:
 *
 *   Keyv 4 and 5     add a listener, and assign the namespace
 *   Keyv 6           read the namespace, and add a listener; it assigns a namespace afterwards only if it has one
 */

import { warnOnce } from '../../engines/index.js';
import { shown } from '../check-options.js';

export class SharedStoreDetector {
  #lastStep: 'read' | 'listen' | undefined;
  /** The Keyv instance that took over the store last. */
  #instance: { namespace: string | undefined } | undefined;

  namespaceRead(): void {
    this.#lastStep = 'read';
  }

  listenerAdded(): void {
    if (this.#lastStep === 'read') this.#addInstance();
    else this.#lastStep = 'listen';
  }

  namespaceAssigned(namespace: string | undefined): void {
    if (this.#lastStep === 'listen') this.#addInstance();
    this.#lastStep = undefined;
    if (this.#instance !== undefined) this.#instance.namespace = namespace;
  }

  #addInstance(): void {
    const previous = this.#instance;
    const next = { namespace: undefined };
    this.#instance = next;
    this.#lastStep = undefined;
    // The namespace of the new instance is known once its constructor has returned.
    if (previous !== undefined)
      void Promise.resolve().then(() => warnIfDifferent(previous.namespace, next.namespace));
  }
}

function warnIfDifferent(first: string | undefined, second: string | undefined): void {
  if (first === second) return;
  warnOnce({
    code: 'KEYV_STORE_SHARED',
    message: `Two Keyv instances with the namespaces ${shown(first)} and ${shown(second)} use the same store, so they can read and clear each other's values. Call createKeyvStore once for each Keyv instance.`,
  });
}
