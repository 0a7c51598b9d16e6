/** The operations that list an account's KMS keys, and those among them whose loss would affect data. */
import { declareOperations, doc, integer, type ResponseOf, timestamp } from '../../declare-api.ts';
import { flag, listOf, oneOf, structure, text, type ValueOf } from '../../operator-shapes.ts';
import { name, pageToken } from './common.ts';
import { keyDependent } from './key-dependents.ts';

const storedData = structure({
  Dependents: doc(listOf(keyDependent), 'At most 10 resources of your account.'),
  Omitted: doc(integer, 'The number of further resources of that account.'),
  InOtherAccounts: doc(flag, 'For a key of your account: whether another account stores data under it.'),
  IsIncomplete: doc(flag, 'Whether some resources could not be checked, so that there may be more data.'),
});
export type StoredData = ValueOf<typeof storedData>;

const keyUsability = structure(
  {
    IsUsable: doc(flag, 'False if the key’s state, its key store or its HSMs prevent its use now.'),
    Reason: doc(text, 'For an unusable key: a few words, such as "HSMs locked".'),
    Advice: doc(text, 'For an unusable key: the cause, and what to do.'),
    Command: doc(text, 'The command that the advice refers to.'),
  },
  ['Reason', 'Advice', 'Command'],
);
export type KeyUsability = ValueOf<typeof keyUsability>;

const exportedFrom = doc(text, 'The CloudHSM cluster of this server that exported the current material.');

const keyDetails = structure(
  {
    KeyState: doc(text, 'As in DescribeKey.'),
    Usability: doc(keyUsability, 'As in DescribeKeyUsability.'),
    KeySpec: doc(text, 'As in DescribeKey.'),
    KeyUsage: doc(text, 'As in DescribeKey.'),
    KeyManager: doc(text, 'As in DescribeKey.'),
    Origin: doc(text, 'As in DescribeKey.'),
    CreationDate: doc(timestamp, 'As in DescribeKey.'),
    CustomKeyStoreId: doc(text, 'As in DescribeKey.'),
    DeletionDate: doc(timestamp, 'As in DescribeKey.'),
    ExpiryDate: doc(timestamp, 'The earliest expiry of the key’s imported material. It can be in the past.'),
    ExportedFrom: exportedFrom,
  },
  ['CustomKeyStoreId', 'DeletionDate', 'ExpiryDate', 'ExportedFrom'],
);

const lastUse = structure({
  Status: doc(oneOf('used', 'never', 'unknown'), 'It is unknown if the audit log may have lost a later use.'),
  UnusedSince: doc(
    timestamp,
    'The last use, the key’s creation, or the end of the gap in the log, respectively. No use is later.',
  ),
});

const rotationDate = structure({ Date: doc(timestamp, 'Absent if there is no such rotation.') }, ['Date']);

const inventoryEntry = structure(
  {
    KeyId: doc(text, 'The id of the key.'),
    KeyArn: doc(text, 'The ARN of the key.'),
    Details: doc(keyDetails, 'Needs kms:DescribeKey.'),
    LastUse: doc(lastUse, 'Needs kms:GetKeyLastUsage.'),
    LastRotation: doc(rotationDate, 'Needs kms:ListKeyRotations.'),
    NextRotation: doc(rotationDate, 'Needs kms:GetKeyRotationStatus.'),
    StoredData: doc(storedData, 'Needs IncludeStoredData, and lockholm:ListKeyDependents.'),
  },
  ['Details', 'LastUse', 'LastRotation', 'NextRotation', 'StoredData'],
);
export type InventoryEntry = ValueOf<typeof inventoryEntry>;

export const keyAtRisk = structure(
  {
    KeyArn: doc(text, 'The ARN of the key.'),
    Aliases: doc(listOf(text), 'The aliases of the key, if it is a key of your account.'),
    Cause: doc(oneOf('deletion', 'expiry'), 'A scheduled deletion, or the expiry of imported material.'),
    Date: doc(timestamp, 'Absent for a primary key whose deletion waits for its replicas.'),
    KeyMaterialId: doc(text, 'For an expiry: the material that expires first.'),
    StoredData: doc(storedData, 'The data that depends on the key.'),
    LastAttempt: doc(timestamp, 'When an authorized caller last tried to use the key, if within 7 days.'),
    Command: doc(text, 'The command that cancels the loss. Absent for another account’s key.'),
    IsAcknowledged: doc(flag, 'Whether the loss is intended. It then raises no warning.'),
  },
  ['Date', 'KeyMaterialId', 'LastAttempt', 'Command'],
);
export type KeyAtRisk = ValueOf<typeof keyAtRisk>;

export const keyInventoryOperations = declareOperations({
  ListKeyInventory: {
    documentation:
      'Lists the KMS keys of your account and Region, with their origin, last use and rotations. ' +
      'It needs the permission kms:ListKeys. A member that you may not read, or that is unreadable, is absent.',
    input: structure(
      {
        IncludeStoredData: doc(flag, 'Whether to find the data that depends on each key.'),
        Limit: doc({ ...integer, min: 1, max: 1000 }, 'The most keys in the page. The default is 1,000.'),
        Marker: pageToken,
      },
      ['IncludeStoredData', 'Limit', 'Marker'],
    ),
    output: structure(
      {
        Keys: doc(listOf(inventoryEntry), 'In the order of their ids.'),
        NextMarker: doc(text, 'Absent on the last page.'),
      },
      ['NextMarker'],
    ),
  },

  DescribeKeyUsability: {
    documentation:
      'Reports whether a KMS key can be used now, and why not. Its KeyState can be Enabled although its ' +
      'HSMs are locked. It needs the permission kms:DescribeKey on the key.',
    input: structure({ KeyId: doc(name, 'The id or ARN of a key in your Region.') }),
    output: structure({ Usability: keyUsability, ExportedFrom: exportedFrom }, ['ExportedFrom']),
  },

  ListKeysAtRisk: {
    documentation:
      'Lists the KMS keys of your account, in all Regions, that stored data or callers still need, and ' +
      'that are pending deletion or whose imported material has expired or expires within 30 days. ' +
      'It also lists such keys of other accounts, if resources of your account depend on them.',
    input: structure({}),
    output: structure({
      Keys: doc(listOf(keyAtRisk), 'At most 1,000, the earliest loss first. Acknowledged losses are last.'),
      Omitted: doc(integer, 'The number of further keys.'),
      Unreadable: doc(
        integer,
        'The number of keys that could not be checked, because their rows are damaged.',
      ),
      IsIncomplete: doc(flag, 'Whether some of your resources could not be checked for their keys.'),
    }),
  },

  AcknowledgeKeyLoss: {
    documentation:
      'Records that the deletion or expiry of a key is intended, which ends the warning for that date. ' +
      'It applies only to your account. For your own key, it also needs the permission kms:ScheduleKeyDeletion.',
    input: structure(
      {
        KeyId: doc(
          name,
          'The id or ARN of a key of your account and Region, or the ARN of another account’s key.',
        ),
        Date: doc(timestamp, 'The date of the loss, if ListKeysAtRisk returns one.'),
      },
      ['Date'],
    ),
    output: structure({ KeyArn: doc(text, 'The ARN of the key.') }),
  },
});

export type ListKeysAtRiskResponse = ResponseOf<typeof keyInventoryOperations.ListKeysAtRisk>;
