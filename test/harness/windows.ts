/** Values for the `skip` option of tests that need something which Windows lacks. */
const isWindows = process.platform === 'win32';

/** On Windows, a process cannot handle a signal from another one, and cannot be paused with one. */
export const missingSignals = isWindows && 'Windows has no signals: run these tests in WSL';

export const missingFileModes = isWindows && 'Windows has no file modes: run these tests in WSL';

export const missingProcessStarts = isWindows && 'Windows has neither /proc nor ps: run these tests in WSL';
