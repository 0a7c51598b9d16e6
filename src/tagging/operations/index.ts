/** The implemented operations. The others in the model fail as unsupported. */
export { getResources } from './get-resources.ts';
export { getTagKeys } from './get-tag-keys.ts';
export { getTagValues } from './get-tag-values.ts';
export { tagResources } from './tag-resources.ts';
export { untagResources } from './untag-resources.ts';
