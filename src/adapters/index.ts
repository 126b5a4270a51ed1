/** What other layers use of the adapters. Each adapter has its own index.ts with its public exports. */
export { fakeFollowPostgres } from './postgres/fake-follow-postgres.js';
