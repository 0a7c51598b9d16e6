/**
 * Declares what access each KMS action gives its caller. The custody report uses this table to find the
 * principals that can read data. An action uses the key's secret (`reads`), can change who has access to the
 * key (`resource`), only describes keys (`metadata`), or does none of these (`none`).
 */

import type { Effects } from '@lockholm/platform/service/effects';

/**
 * The report treats a disabled key as usable, so enabling it gives no further access. ReEncrypt is authorized
 * as ReEncryptFrom and ReEncryptTo.
 */
export const effects = {
  Decapsulate: 'reads',
  Decrypt: 'reads',
  DeriveSharedSecret: 'reads',
  GenerateMac: 'reads',
  ReEncryptFrom: 'reads',
  Sign: 'reads',

  CreateAlias: 'resource',
  CreateGrant: 'resource',
  DeleteAlias: 'resource',
  PutKeyPolicy: 'resource',
  ReplicateKey: 'resource',
  TagResource: 'resource',
  UntagResource: 'resource',
  UpdateAlias: 'resource',
  UpdatePrimaryRegion: 'resource',

  CancelKeyDeletion: 'none',
  ConnectCustomKeyStore: 'none',
  CreateCustomKeyStore: 'none',
  CreateKey: 'none',
  DeleteCustomKeyStore: 'none',
  DeleteImportedKeyMaterial: 'none',
  DescribeCustomKeyStores: 'metadata',
  DescribeKey: 'metadata',
  DisableKey: 'none',
  DisableKeyRotation: 'none',
  DisconnectCustomKeyStore: 'none',
  EnableKey: 'none',
  EnableKeyRotation: 'none',
  Encapsulate: 'none',
  Encrypt: 'none',
  GenerateDataKey: 'none',
  GenerateDataKeyPair: 'none',
  GenerateDataKeyPairWithoutPlaintext: 'none',
  GenerateDataKeyWithoutPlaintext: 'none',
  GenerateRandom: 'none',
  GetKeyLastUsage: 'metadata',
  GetKeyPolicy: 'metadata',
  GetKeyRotationStatus: 'metadata',
  GetParametersForImport: 'none',
  GetPublicKey: 'metadata',
  ImportKeyMaterial: 'none',
  ListAliases: 'metadata',
  ListGrants: 'metadata',
  ListKeyPolicies: 'metadata',
  ListKeyRotations: 'metadata',
  ListKeys: 'metadata',
  ListResourceTags: 'metadata',
  ListRetirableGrants: 'none',
  ReEncrypt: 'none',
  ReEncryptTo: 'none',
  RetireGrant: 'none',
  RevokeGrant: 'none',
  RotateKeyOnDemand: 'none',
  ScheduleKeyDeletion: 'none',
  UpdateCustomKeyStore: 'none',
  UpdateKeyDescription: 'none',
  Verify: 'none',
  VerifyMac: 'none',
} satisfies Effects;
