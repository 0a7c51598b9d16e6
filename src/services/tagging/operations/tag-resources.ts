import type { TagResourcesInput, TagResourcesOutput } from '../../../core/shapes/resourcegroupstaggingapi.ts';
import { changeEach } from '../change-each.ts';
import { operation } from '../handler.ts';

/** Resource Groups Tagging API reference, "TagResources". The caller needs permission to tag each resource too. */
export const tagResources = operation<TagResourcesInput, TagResourcesOutput>({
  action: 'tag:TagResources',
  readOnly: false,
  audit: ['ResourceARNList', 'Tags'],
  run: ({ ResourceARNList: arns, Tags: tags }, call, tagging) =>
    changeEach(arns, call, tagging, (resource) => resource.tag(call, tags)),
});
