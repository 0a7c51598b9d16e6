/** Validates the tags of volumes and snapshots (EC2 user guide, "Tag restrictions"). */

import type * as model from '@lockholm/base/aws/shapes/ec2';
import { MAX_TAGS, tagMerger, tagValidator } from '@lockholm/base/aws/tags';
import { ServiceError } from '@lockholm/base/errors';
import { invalidValue } from '../errors.ts';
import type { Tag } from './rows.ts';

const tooMany = () => new ServiceError('TagLimitExceeded', `A resource can have ${MAX_TAGS} tags.`);
const validate = tagValidator(
  ({ Key, Value }: Tag) => [Key, Value],
  [
    ['tooMany', tooMany],
    ['reservedKey', () => invalidValue("Tag keys starting with 'aws:' are reserved for internal use.")],
    ['duplicateKey', () => invalidValue('Each tag key can be specified only once.')],
  ],
);

export const mergeTags = tagMerger(({ Key }: Tag) => Key, tooMany);

/**
 * Refuses text that is too long, or that XML cannot represent and that would therefore break every listing.
 */
export function validText(name: string, text: string, max: number): string {
  if (text.length <= max && !/[^\t\n\r\u{20}-\u{d7ff}\u{e000}-\u{fffd}\u{10000}-\u{10ffff}]/u.test(text))
    return text;
  throw invalidValue(`${name} must have at most ${max} characters, and no control characters.`);
}

export const validTags = (tags: readonly model.Tag[] = []): readonly Tag[] =>
  validate(
    tags.map(({ Key, Value = '' }) => {
      if (!Key) throw invalidValue('A tag key must not be empty.');
      return { Key: validText('A tag key', Key, 128), Value: validText('A tag value', Value, 256) };
    }),
  );

/** Returns the valid tags for a new resource. */
export const specifiedTags = (type: string, specifications: readonly model.TagSpecification[] = []) =>
  validTags(
    specifications.flatMap(({ ResourceType, Tags = [] }) => {
      if (ResourceType === type) return Tags;
      throw invalidValue(`'${ResourceType}' is not a valid taggable resource type for this operation.`);
    }),
  );
