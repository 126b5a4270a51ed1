/** Mutants of the rule for which replies must wait, which the node and the simulator share. */
import { ReplyWaitRule, type ReplyWaits, type WriteKind } from '#src/cluster/reply-wait-rule.js';
import { type Mutants, mutant } from './define-mutant.js';

/** Returns a subclass of the rule that gives a wrong answer for one kind of write. */
function answering(wrongFor: WriteKind, wrong: Partial<ReplyWaits>) {
  return class extends ReplyWaitRule {
    override waitsFor(...args: Parameters<ReplyWaitRule['waitsFor']>): ReplyWaits {
      const waits = super.waitsFor(...args);
      return args[0] === wrongFor ? { ...waits, ...wrong } : waits;
    }
  };
}

export const replyWaitMutants: Mutants = {
  'delete-of-one': mutant(
    'a delete is acknowledged only when all in-sync replicas have it',
    answering('invalidation', { replicas: 'never' }),
  ),
  'writes-before-confirmation': mutant(
    'the reply to a plain write also waits until near caches have dropped the value',
    answering('plain', { nearCaches: 'none' }),
  ),
  'hot-keys-not-awaited': mutant(
    'the reply to a plain write waits for the replicas if its key is hot',
    answering('plain', { replicas: 'never' }),
  ),
};
