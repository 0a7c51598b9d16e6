/**
 * Validates the tags of KMS keys: at most 50 per key, only the characters that AWS allows, no reserved
 * prefix, and no duplicate tag keys. The messages are AWS's, as other projects report them.
 */

import { KEY_SOURCE_TAG } from '@lockholm/base/aws/migration';
import { isReservedTagKey, tagMerger, tagValidator } from '@lockholm/base/aws/tags';
import { type AccountRegion, type KeyId, keyArn } from '@lockholm/base/ids';
import { tagError } from '../../errors.ts';
import type { Tag } from '../../model/key.ts';
import type { KeyTarget } from '../../requests/condition-keys.ts';

const reserved = () => tagError('Tags beginning with aws: are reserved');
const tooMany = () => tagError('Too many tags');

/**
 * Returns the check of the permission kms:TagResource that a new key with tags requires (KMS API reference,
 * "CreateKey"). If the key has no id yet, pass a random id of the same form, which only a wildcard can match.
 */
export const newKeyTagTarget = (
  tags: readonly Tag[],
  accountRegion: AccountRegion,
  id: KeyId,
): readonly KeyTarget[] =>
  tags.length === 0
    ? []
    : [
        {
          action: 'kms:TagResource',
          resource: keyArn(accountRegion, id),
          account: accountRegion.account,
        },
      ];

/** Throws TagException if the tags break one of these rules. */
export const requireValidTags = tagValidator<Tag>(
  // The source of a migration may be an IPv6 address in brackets, which no other tag may contain.
  ({ TagKey, TagValue }) => [
    TagKey,
    TagKey === KEY_SOURCE_TAG ? TagValue.replace('[', '').replace(']', '') : TagValue,
  ],
  [
    ['reservedKey', reserved],
    ['invalidText', () => tagError('Invalid tag')],
    ['tooMany', tooMany],
    ['duplicateKey', () => tagError('Duplicate tag keys')],
  ],
);

/** Throws TagException if a tag key begins with `aws:`, in any case. */
export function requireNoReservedTags(tagKeys: readonly string[]): void {
  if (tagKeys.some(isReservedTagKey)) throw reserved();
}

/**
 * Adds or overwrites tags, keeping the order of first appearance. Throws TagException if there are too many.
 */
export const mergeTags = tagMerger<Tag>(({ TagKey }) => TagKey, tooMany);
