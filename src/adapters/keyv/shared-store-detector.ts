/**
 * Refuses a second Keyv instance with another namespace on the same store. A store has only one namespace, and its methods are
 * not told which instance calls them, so it cannot keep their values apart.
 *
 * An application may also change the namespace of its only instance, or add a listener to the store. The detector therefore
 * recognizes a new instance by the pair of steps with which Keyv takes over a store:
 *
 *   Keyv 4 and 5     add a listener, and assign the namespace
 *   Keyv 6           read the namespace, and add a listener; it assigns a namespace afterwards only if it has one
 */

import { ClientError } from '../../client/index.js';
import { shown } from '../check-options.js';

export class SharedStoreDetector {
  #lastStep: 'read' | 'listen' | undefined;
  #instances = 0;
  #namespace: string | undefined;
  /** True if the newest instance has not assigned a namespace. */
  #isUnassigned = false;

  namespaceRead(): void {
    this.#lastStep = 'read';
  }

  listenerAdded(): void {
    if (this.#lastStep === 'read') this.#addInstance();
    else this.#lastStep = 'listen';
  }

  /** @throws {ClientError} `ARGUMENT` if another instance relies on the current namespace. */
  namespaceAssigned(namespace: string | undefined): void {
    if (this.#lastStep === 'listen') this.#addInstance();
    const isNew = this.#isUnassigned;
    this.#lastStep = undefined;
    this.#isUnassigned = false;
    if (this.#instances > 1 && namespace !== this.#namespace) {
      // The constructor of the new instance fails, so the store stays with the earlier ones.
      if (isNew) this.#instances--;
      throw this.#refusal(namespace);
    }
    this.#namespace = namespace;
  }

  /**
   * Call this before each operation. Only then is it certain that a new instance of Keyv 6 has no namespace.
   *
   * @throws {ClientError} `ARGUMENT` if that instance would use the namespace of another one.
   */
  check(): void {
    this.#lastStep = undefined;
    if (this.#isUnassigned && this.#instances > 1 && this.#namespace !== undefined)
      throw this.#refusal(undefined);
  }

  #addInstance(): void {
    this.#instances++;
    this.#isUnassigned = true;
    this.#lastStep = undefined;
  }

  #refusal(other: string | undefined): ClientError {
    return new ClientError(
      'ARGUMENT',
      `Two Keyv instances with the namespaces ${shown(this.#namespace)} and ${shown(other)} cannot use the same store, because they would read and clear each other's values. Call createKeyvStore once for each Keyv instance.`,
    );
  }
}
