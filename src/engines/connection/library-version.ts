/**
 * The name and version of the library. The client sends them with `CLIENT SETINFO`, and the server reports them too.
 */

export const LIBRARY_NAME = 'nuthatch';

/**
 * This repeats the version in package.json, because a bundled application cannot read that file.
 * test/package/package.long.test.ts checks that the two agree.
 */
export const LIBRARY_VERSION = '0.2.0';
