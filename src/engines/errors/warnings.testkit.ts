/** Returns the messages of the process warnings with this code that are emitted while `work` runs. */
export async function warningsOf(code: string, work: () => unknown): Promise<string[]> {
  const messages: string[] = [];
  const listener = (warning: Error & { code?: string }): void => {
    if (warning.code === `NUTHATCH_${code}`) messages.push(warning.message);
  };
  process.on('warning', listener);
  try {
    await work();
    await new Promise(setImmediate);
    return messages;
  } finally {
    process.off('warning', listener);
  }
}
