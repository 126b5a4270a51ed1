/** Some sentences of the summary and of the doctor mention the program that has queried the nodes. */

export interface Observer {
  /** The name of the program, in the middle of a sentence. */
  readonly name: string;
  /** The advice for a state that usually passes by itself, as a sentence without its full stop. */
  readonly lookAgain: string;
}

export const COMMAND: Observer = {
  name: 'this command',
  lookAgain: 'Run this command again in a few seconds',
};
export const DASHBOARD: Observer = { name: 'the dashboard', lookAgain: 'Wait a few seconds' };
