import { noResource } from '@lockholm/platform/service/resolvers';
import { changeEach } from '../change-each.ts';
import { operation } from '../tagging.ts';

/**
 * Resource Groups Tagging API reference, "UntagResources". The caller needs permission to untag each resource
 * too.
 */
export const untagResources = operation('UntagResources', {
  on: noResource,
  accepts: 'all',
  readOnly: false,
  audit: ['ResourceARNList', 'TagKeys'],
  run: ({ ResourceARNList: arns, TagKeys: tagKeys }, call, _found, tagging) =>
    changeEach(arns, call, tagging, (resource) => resource.untag(call, tagKeys)),
});
