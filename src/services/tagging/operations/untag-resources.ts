import type {
  UntagResourcesInput,
  UntagResourcesOutput,
} from '../../../core/shapes/resourcegroupstaggingapi.ts';
import { changeEach } from '../change-each.ts';
import { operation } from '../handler.ts';

/** Resource Groups Tagging API reference, "UntagResources". The caller needs permission to untag each resource too. */
export const untagResources = operation<UntagResourcesInput, UntagResourcesOutput>({
  action: 'tag:UntagResources',
  readOnly: false,
  audit: ['ResourceARNList', 'TagKeys'],
  run: ({ ResourceARNList: arns, TagKeys: tagKeys }, call, tagging) =>
    changeEach(arns, call, tagging, (resource) => resource.untag(call, tagKeys)),
});
