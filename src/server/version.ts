/** The version of Redis that clients see. They enable features by it: redis-py tracks keys from 7.4 on. */
export const COMPATIBLE_VERSION = '7.4.0';

/** As in package.json, which a bundled application does not have; test/package/package.long.test.ts compares them. */
export const NUTHATCH_VERSION = '0.2.0';
