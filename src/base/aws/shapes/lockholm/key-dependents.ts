/** The operations that show which data needs a KMS key, and what moving it to another key would change. */
import { declareOperations, doc, integer, type RequestOf, type ResponseOf } from '../../declare-api.ts';
import { count, flag, listOf, oneOf, structure, text, type ValueOf } from '../../operator-shapes.ts';
import { name } from './common.ts';
import { rating } from './custody.ts';

const dependentKind = oneOf('bucket', 'volume', 'snapshot', 'volume-default', 'xks-proxy');

export const keyDependent = structure(
  {
    Kind: doc(dependentKind, 'The type of the resource.'),
    Name: doc(text, 'A name, the id of a volume or snapshot, or the Region of a default for volumes.'),
    Objects: doc(integer, 'For a bucket: the object versions under the key.'),
    HasUploads: doc(flag, 'For a bucket: whether an unfinished upload is under the key.'),
    IsDefault: doc(flag, 'For a bucket: whether new objects get the key.'),
    IsAttached: doc(flag, 'For a volume: whether it is attached.'),
  },
  ['Objects', 'HasUploads', 'IsDefault', 'IsAttached'],
);
export type KeyDependent = ValueOf<typeof keyDependent>;

const objectsUnderKey = structure(
  {
    Encryption: doc(oneOf('SSE-KMS', 'SSE-S3', 'SSE-C'), 'The type of the key. SSE-KMS includes DSSE-KMS.'),
    KeyArn: doc(text, 'The ARN of the KMS key.'),
    Versions: doc(count, 'The object versions under the key.'),
    HasUploads: doc(flag, 'Whether an unfinished upload is under the key.'),
    IsDefault: doc(flag, 'Whether new objects get the key.'),
  },
  ['KeyArn'],
);
export type ObjectsUnderKey = ValueOf<typeof objectsUnderKey>;

const objectPrefix = { ...text, max: 1024 };

const bucketUse = oneOf('read', 'write', 'write-in-parts');
export type BucketUse = ValueOf<typeof bucketUse>;

const accessLoss = structure(
  {
    Principal: doc(text, 'The ARN of a user, a role or the root of an account, or "anybody".'),
    Uses: doc(listOf(bucketUse), 'What it could no longer do with the objects.'),
    IsCertain: doc(flag, 'False if it depends on conditions, or on the policies of another account.'),
    Note: doc(text, 'Present if the steps are not enough for this principal.'),
  },
  ['Note'],
);
export type AccessLoss = ValueOf<typeof accessLoss>;

const policyChange = structure(
  {
    Kind: doc(oneOf('key', 'bucket', 'managed', 'user', 'group', 'role'), 'What has the policy.'),
    Target: doc(
      text,
      'The ARN of the key or managed policy, or the name of the bucket, user, group or role.',
    ),
    PolicyName: doc(text, 'The name of an inline policy.'),
    Before: doc(text, 'The policy as it is now. Absent for a new policy.'),
    After: doc(text, 'The proposed policy.'),
    Gains: doc(listOf(text), 'The principals that the change lets use the new key, or upload under it.'),
  },
  ['PolicyName', 'Before'],
);
export type PolicyChange = ValueOf<typeof policyChange>;

const changedAnswer = structure({
  Name: doc(text, 'The name of the party.'),
  Before: doc(rating, 'The answer before the change.'),
  After: doc(rating, 'The answer after the change.'),
});
export type ChangedAnswer = ValueOf<typeof changedAnswer>;

const oldCopies = structure(
  {
    Exposures: doc(listOf(text), 'A sentence for each place that has the data under an earlier key.'),
    Steps: doc(listOf(text), "The operator's commands and work by hand that remove those copies."),
    Date: doc(text, 'The day (UTC) by which the last backup expires, if the steps are done today.'),
    Better: doc(listOf(changedAnswer), 'The main parties whose answer improves once the copies are gone.'),
  },
  ['Date'],
);
export type OldCopies = ValueOf<typeof oldCopies>;

export const keyDependentOperations = declareOperations({
  ListKeyDependents: {
    documentation: 'Lists the data of your account that needs a KMS key.',
    input: structure({ KeyArn: doc(name, 'The ARN of a key of your account.') }),
    output: structure({
      Dependents: doc(listOf(keyDependent), 'At most 1,000. Data of other accounts is never listed.'),
      Omitted: doc(integer, 'The number of further dependents.'),
      IsVolumeDefault: doc(flag, 'Whether new encrypted volumes of its Region get the key.'),
      Ciphertexts: doc(count, 'The ciphertexts that the key has produced. Clients may keep them anywhere.'),
      OtherAccounts: doc(listOf(text), 'The other accounts that have received data keys or plaintexts.'),
    }),
  },

  CountObjectsByKey: {
    documentation: "Counts a bucket's object versions by the key that encrypts them.",
    input: structure({ Bucket: doc(name, 'The name of a bucket of your account.') }),
    output: structure({ Keys: doc(listOf(objectsUnderKey), 'The keys that have data in the bucket.') }),
  },

  PreviewRekey: {
    documentation:
      "Reports who would lose or gain access if a bucket's objects moved to another key, and for whom the " +
      'custody answer would get worse. After the move, it reports what remains to do. It changes nothing.',
    input: structure(
      {
        Bucket: doc(name, 'The name of a bucket of your account.'),
        KeyId: doc(name, 'The id, ARN or alias of the new key, or AES256 for SSE-S3.'),
        Prefix: doc(objectPrefix, 'Limits the move to the objects whose names begin with it.'),
        IsExact: doc(flag, 'Whether Prefix is the whole name of one object.'),
      },
      ['Prefix', 'IsExact'],
    ),
    output: structure(
      {
        KeyArn: doc(text, 'The ARN of the new key, or AES256.'),
        Losses: doc(listOf(accessLoss), 'The principals that would lose access.'),
        Gains: doc(listOf(text), 'The principals that could read objects which an old key keeps from them.'),
        Worse: doc(listOf(changedAnswer), 'The parties whose custody answer would get worse.'),
        Unchecked: doc(listOf(text), 'What could not be compared.'),
        Changes: doc(listOf(policyChange), 'The changes before the move that keep the access of principals.'),
        Steps: doc(listOf(text), 'The commands that make Changes.'),
        LaterChanges: doc(
          listOf(policyChange),
          'The change that removes the old key from the bucket policy.',
        ),
        LaterSteps: doc(listOf(text), 'The commands that make LaterChanges.'),
        OldCopies: doc(oldCopies, 'Present if all objects have moved, but copies under earlier keys remain.'),
      },
      ['OldCopies'],
    ),
  },
});

export type ListKeyDependentsResponse = ResponseOf<typeof keyDependentOperations.ListKeyDependents>;
export type PreviewRekeyRequest = RequestOf<typeof keyDependentOperations.PreviewRekey>;
export type PreviewRekeyResponse = ResponseOf<typeof keyDependentOperations.PreviewRekey>;
