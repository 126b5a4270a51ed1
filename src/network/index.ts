export { hostLookups, lookupOption } from './host-lookups.js';
