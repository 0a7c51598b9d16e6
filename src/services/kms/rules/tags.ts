/**
 * Tag rules of KMS: at most 50 per key, AWS's characters, no reserved prefix, no duplicate tag keys. Messages as
 * recorded from AWS.
 */
import { type AccountRegion, type KeyId, keyArn } from '../../../core/ids.ts';
import { tagError } from '../errors.ts';
import type { KeyTarget } from '../handler.ts';
import type { Tag } from '../key.ts';

const MAX_TAGS = 50;
/** AWS's characters for tags (KMS API reference, "Tag"). */
const TAG_TEXT = /^[\p{L}\p{Z}\p{N}_.:/=+\-@]*$/u;

/**
 * Returns the kms:TagResource target that a new key with tags requires (KMS API reference, "CreateKey"). If the key has
 * no id yet, pass a random one of the same form, which only a wildcard can match.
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
export function requireValidTags(tags: readonly Tag[]): void {
  requireNoReservedTags(tags.map(({ TagKey }) => TagKey));
  if (tags.some(({ TagKey, TagValue }) => !TAG_TEXT.test(TagKey + TagValue))) throw tagError('Invalid tag');
  if (tags.length > MAX_TAGS) throw tagError('Too many tags');
  if (new Set(tags.map(({ TagKey }) => TagKey)).size !== tags.length) throw tagError('Duplicate tag keys');
}

/** Throws TagException if a tag key begins with `aws:`, in any case. */
export function requireNoReservedTags(tagKeys: readonly string[]): void {
  if (tagKeys.some((key) => key.toLowerCase().startsWith('aws:')))
    throw tagError('Tags beginning with aws: are reserved');
}

/** Adds or overwrites tags, keeping the order of first appearance. Throws TagException if there are too many. */
export function mergeTags(present: readonly Tag[], added: readonly Tag[]): readonly Tag[] {
  const merged = new Map([...present, ...added].map((tag) => [tag.TagKey, tag]));
  if (merged.size > MAX_TAGS) throw tagError('Too many tags');
  return [...merged.values()];
}
