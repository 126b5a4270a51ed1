/** Returns the environment for a program that may use the npm registry. scripts/test-hooks.mjs hides these certificates from all others. */
export function npmEnvironment(): NodeJS.ProcessEnv {
  return { NODE_EXTRA_CA_CERTS: process.env['TEST_REGISTRY_CA_CERTS'], ...process.env };
}
