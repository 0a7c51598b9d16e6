/**
 * Looks up subjects: the keys, buckets, objects, volumes and HSM clusters that a question can be about. A
 * `FoundSubject` is the input of `Collector.collect`.
 */

// Finding and listing subjects. A name that is unknown or ambiguous causes a `SubjectError`.

export { EmptyBucketError, type FoundSubject } from './shared/found-subject.ts';
export { transferredKeySubjects, transferredKeys } from './subjects/hsm-subjects.ts';
export { listKeyDependents } from './subjects/key-dependents.ts';
export { pageOfSubjects } from './subjects/pages.ts';
export { findSubject, findWithHistory } from './subjects/subjects.ts';

// A key's materials, including deleted ones.

export {
  hsmKeyHistory,
  isPresent,
  type KeyHistory,
  type KeyName,
  kmsKeyHistory,
  type MaterialHistory,
  s3RootHistory,
} from './shared/key-history.ts';

// The materials that protect a bucket's objects, now and in the past.

export { bucketKeyOf, bucketKeysOf } from './shared/bucket-keys.ts';
export { backupsWith, hasCopy } from './shared/earlier-keys.ts';
export { countObjects, materialsIn, usedMaterials } from './shared/objects.ts';
export { type RelatedPlace, sourcePlaces } from './shared/related.ts';
export { ignoreUnknownContent, UnknownContentError } from './shared/tallied-rows.ts';
