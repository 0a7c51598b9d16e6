import { noResource } from '@lockholm/platform/service/resolvers';
import { changeEach } from '../change-each.ts';
import { operation } from '../tagging.ts';

/**
 * Resource Groups Tagging API reference, "TagResources". The caller needs permission to tag each resource
 * too.
 */
export const tagResources = operation('TagResources', {
  on: noResource,
  accepts: 'all',
  readOnly: false,
  audit: ['ResourceARNList', 'Tags'],
  run: ({ ResourceARNList: arns, Tags: tags }, call, _found, tagging) =>
    changeEach(arns, call, tagging, (resource) => resource.tag(call, tags)),
});
