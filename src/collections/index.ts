export { Collection, CURSOR_BITS } from './collection.js';
export { CollectionEditor } from './collection-editor.js';
export { isSet, Kind, MAX_COLLECTION_BYTES, SCORE_BYTES } from './format.js';
export { areValidChanges, MemberChanges } from './member-changes.js';
export { isValidCollection } from './validation.js';
