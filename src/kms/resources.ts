/**
 * Registers KMS keys as a resource type, for the tagging API and other code that works across services. KMS
 * operations find keys through requests/find-key.ts instead, which also resolves aliases.
 */

import type { KeyId } from '@lockholm/base/ids';
import { keyArn } from '@lockholm/base/ids';
import { regionalResource } from '@lockholm/platform/service/resource';
import { notFound } from './errors.ts';
import { keyTable } from './model/key.ts';

export const keyResource = regionalResource({
  type: 'kms:key',
  table: keyTable,
  arn: (scope, id) => keyArn(scope, id as KeyId),
  require(found, name) {
    if (found === undefined) throw notFound(`Key '${name}' does not exist`);
    return found;
  },
  tags: {
    action: 'kms:TagResource',
    of: ({ tags }) => tags,
    tag: (KeyId, tags) => [
      'TagResource',
      { KeyId, Tags: tags.map(({ Key, Value }) => ({ TagKey: Key, TagValue: Value })) },
    ],
    untag: (KeyId, TagKeys) => ['UntagResource', { KeyId, TagKeys }],
  },
  policy: { of: ({ policy }) => policy },
  // A KMS key is not itself encrypted under another KMS key.
  encryptedUnder: 'none',
  // What a legal order can obtain of this resource.
  disclosure: {
    withheld: 'Key material is never disclosed. An order can name content that is encrypted under the key.',
  },
});
