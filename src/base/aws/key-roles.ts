/**
 * The KMS actions that a key policy grants to a key's administrators and to its users (KMS developer guide,
 * "Default key policy"). The names omit the prefix `kms:`.
 */
import { isKeyPair } from './key-specs.ts';
import type { KeyMetadata, KeyUsageType } from './shapes/kms.ts';

export const administratorActions = [
  'Create*',
  'Describe*',
  'Enable*',
  'List*',
  'Put*',
  'Update*',
  'Revoke*',
  'Disable*',
  'Get*',
  'Delete*',
  'TagResource',
  'UntagResource',
  'ScheduleKeyDeletion',
  'CancelKeyDeletion',
  'RotateKeyOnDemand',
] as const;

const actionsByUsage = {
  ENCRYPT_DECRYPT: ['Encrypt', 'Decrypt', 'ReEncrypt*', 'GenerateDataKey*', 'DescribeKey'],
  SIGN_VERIFY: ['Sign', 'Verify', 'DescribeKey'],
  GENERATE_VERIFY_MAC: ['GenerateMac', 'VerifyMac', 'DescribeKey'],
  KEY_AGREEMENT: ['DeriveSharedSecret', 'DescribeKey'],
  ENCAPSULATE_DECAPSULATE: ['Encapsulate', 'Decapsulate', 'DescribeKey'],
} as const satisfies Readonly<Record<KeyUsageType, readonly string[]>>;

/** Returns the actions of a key's users, which depend on the key's usage. */
export const userActions = ({
  KeySpec = 'SYMMETRIC_DEFAULT',
  KeyUsage = 'ENCRYPT_DECRYPT',
}: Pick<KeyMetadata, 'KeySpec' | 'KeyUsage'>): readonly string[] => [
  ...actionsByUsage[KeyUsage],
  ...(isKeyPair(KeySpec) ? ['GetPublicKey'] : []),
];
