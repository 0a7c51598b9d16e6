/**
 * The KMS actions that a key policy grants to a key's administrators and to its users (KMS developer guide,
 * "Default key policy"). The names omit the prefix `kms:`.
 */
import type { KeyUsageType } from './shapes/kms.ts';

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

export const userActions = {
  ENCRYPT_DECRYPT: ['Encrypt', 'Decrypt', 'ReEncrypt*', 'GenerateDataKey*', 'DescribeKey'],
  SIGN_VERIFY: ['Sign', 'Verify', 'DescribeKey'],
  GENERATE_VERIFY_MAC: ['GenerateMac', 'VerifyMac', 'DescribeKey'],
  KEY_AGREEMENT: ['DeriveSharedSecret', 'DescribeKey'],
  ENCAPSULATE_DECAPSULATE: ['Encapsulate', 'Decapsulate', 'DescribeKey'],
} as const satisfies Readonly<Record<KeyUsageType, readonly string[]>>;
