/**
 * The calls that EC2 makes to KMS to create, re-encrypt and decrypt the data keys of volumes and snapshots,
 * and to manage grants (KMS developer guide, "How Amazon EBS uses AWS KMS"). An "image" is the disk image of
 * a volume or snapshot.
 */
import type { Call, Caller } from '@lockholm/base/aws/call';
import type * as kms from '@lockholm/base/aws/shapes/kms';
import type { InputOf, NameIn, OutputOf } from '@lockholm/base/aws/shapes/operation-model';
import { ServiceError } from '@lockholm/base/errors';
import { type AccountRegion, assertDefined, parseKeyId, parseKmsArn, type Region } from '@lockholm/base/ids';
import { DATA_KEY_SIZE } from '@lockholm/keys/volume-host/layout';
import { keyRowId, keyTable } from '@lockholm/kms';
import { NEWEST_TLS } from '@lockholm/platform/api/pipeline';
import type { Platform } from '@lockholm/platform/service/platform';
import { findDefaults } from './defaults.ts';
import type { Grant, ImageKey, ImageRecord } from './rows.ts';

export const MANAGED_KEY = 'alias/aws/ebs';

type Sender = Pick<Call, 'caller' | 'region'>;
type Invoker = Pick<Platform, 'invoke' | 'use'>;

/** Returns the encryption context of a data key. */
export const contextOf = ({ contextId }: Pick<ImageKey, 'contextId'>) => ({ 'aws:ebs:id': contextId });
const scopeOf = (keyArn: string): AccountRegion => assertDefined(parseKmsArn(keyArn), 'key ARN');
const granteeIn = (region: Region): string => `ec2.${region}.amazonaws.com`;

/** EC2's error code for each KMS error code. */
const codes: ReadonlyMap<string, string> = new Map([
  ['NotFoundException', 'InvalidKMSKey.NotFound'],
  ['InvalidArnException', 'InvalidKMSKey.Id'],
  ['InvalidKeyUsageException', 'InvalidKMSKey.InvalidUsage'],
  ['DisabledException', 'InvalidKMSKey.InvalidState'],
  ['KMSInvalidStateException', 'InvalidKMSKey.InvalidState'],
]);

async function callKms<N extends NameIn<typeof kms>>(
  { invoke }: Invoker,
  { caller, region }: Sender,
  name: N,
  input: InputOf<typeof kms, N> & object,
) {
  try {
    return (await invoke('kms', [name, { ...input }], {
      caller,
      region,
      tlsVersion: NEWEST_TLS,
    })) as OutputOf<typeof kms, N>;
  } catch (error) {
    const { code, message } = error as ServiceError;
    const own = codes.get(code);
    throw own === undefined ? error : new ServiceError(own, message, 'client', error);
  }
}

const ignore =
  (code: string) =>
  (error: ServiceError): void => {
    if (error.code !== code) throw error;
  };

/**
 * Returns the EC2 service itself as a caller, acting for the resource `sourceArn`. Such a caller has only the
 * permissions that grants and key policies give it.
 */
function asService(keyArn: string, sourceArn: string): Sender {
  const { account, region } = scopeOf(keyArn);
  const name = granteeIn(region);
  return { region, caller: { type: 'AWSService', account, arn: name, principalId: name, sourceArn } };
}

export interface KeyRequest {
  readonly Encrypted?: boolean | undefined;
  readonly KmsKeyId?: string | undefined;
}

/**
 * Returns the id of the KMS key for a new image, or undefined if it is not encrypted (EBS user guide,
 * "Encryption outcomes"). The source's key is inherited unless the source `isForeign`: in another account or
 * Region.
 */
export async function chooseKey(
  { rows }: Pick<Platform, 'rows'>,
  scope: AccountRegion,
  { Encrypted, KmsKeyId }: KeyRequest,
  source?: ImageKey,
  isForeign = false,
): Promise<string | undefined> {
  const { defaults } = await findDefaults(rows, scope);
  if (!Encrypted && !source && !defaults.isEnabled) {
    if (!KmsKeyId) return undefined;
    throw new ServiceError(
      'InvalidParameterDependency',
      'The parameter KmsKeyId requires the parameter Encrypted to be set.',
    );
  }
  return KmsKeyId || (source && !isForeign ? source.keyArn : (defaults.keyArn ?? MANAGED_KEY));
}

/**
 * Resolves a key id or alias to its ARN, with the caller's permissions. Rejects unless it is a symmetric
 * encryption key.
 */
export async function resolveKey(ec2: Invoker, call: Sender, KeyId: string): Promise<string> {
  const { Arn = '', KeySpec } = (await callKms(ec2, call, 'DescribeKey', { KeyId })).KeyMetadata ?? {};
  if (KeySpec === 'SYMMETRIC_DEFAULT') return Arn;
  throw new ServiceError('InvalidKMSKey.InvalidUsage', `${Arn} is not a symmetric encryption key.`);
}

const imageKey = (
  { KeyId, CiphertextBlob }: kms.EncryptResponse,
  contextId: string,
  materialId = '',
): ImageKey => ({
  keyArn: assertDefined(KeyId, 'key ARN'),
  materialId,
  wrapped: Buffer.from(assertDefined(CiphertextBlob, 'ciphertext')).toString('base64'),
  contextId,
});

/** Creates a data key as the caller, without seeing its plaintext. */
export async function newImageKey(
  ec2: Invoker,
  call: Sender,
  KeyId: string,
  contextId: string,
): Promise<ImageKey> {
  const made = await callKms(ec2, call, 'GenerateDataKeyWithoutPlaintext', {
    KeyId,
    NumberOfBytes: DATA_KEY_SIZE,
    EncryptionContext: contextOf({ contextId }),
  });
  return imageKey(made, contextId, made.KeyMaterialId);
}

/** Encrypts the same data key for another image, as the caller. */
export async function inheritKey(
  ec2: Invoker,
  call: Sender,
  key: ImageKey,
  contextId: string,
): Promise<ImageKey> {
  const made = await callKms(ec2, call, 'ReEncrypt', {
    CiphertextBlob: Buffer.from(key.wrapped, 'base64'),
    SourceKeyId: key.keyArn,
    SourceEncryptionContext: contextOf(key),
    DestinationKeyId: key.keyArn,
    DestinationEncryptionContext: contextOf({ contextId }),
  });
  return imageKey(made, contextId, made.DestinationKeyMaterialId);
}

function grantRequest(key: ImageKey): kms.CreateGrantRequest {
  const grantee = granteeIn(scopeOf(key.keyArn).region);
  return {
    KeyId: key.keyArn,
    GranteePrincipal: grantee,
    RetiringPrincipal: grantee,
    Operations: ['Decrypt'],
    Constraints: { EncryptionContextSubset: contextOf(key) },
  };
}

function requestGrant(ec2: Invoker, caller: Caller, key: ImageKey, DryRun: boolean) {
  const { region } = scopeOf(key.keyArn);
  return callKms(ec2, { caller, region }, 'CreateGrant', { ...grantRequest(key), DryRun });
}

/** Allows EC2, on the caller's authority, to decrypt one data key. */
export async function createGrant(ec2: Invoker, caller: Caller, key: ImageKey): Promise<Grant> {
  const { GrantId } = await requestGrant(ec2, caller, key, false);
  return { keyArn: key.keyArn, grantId: assertDefined(GrantId, 'grant id') };
}

/** Rejects if the caller may not create the grant that `createGrant` would create. */
export async function requirePermissionToGrant(ec2: Invoker, caller: Caller, key: ImageKey): Promise<void> {
  await requestGrant(ec2, caller, key, true).catch(ignore('DryRunOperationException'));
}

/**
 * Returns whether the policies refuse the caller the grant that `createGrant` would create. Unlike
 * `requirePermissionToGrant`, it writes no audit event, and a disabled or deleted KMS key is not a refusal.
 */
export async function hasLostPermissionToGrant(
  { findResource, rows }: Pick<Platform, 'findResource' | 'rows'>,
  caller: Caller,
  key: ImageKey,
): Promise<boolean> {
  const scope = scopeOf(key.keyArn);
  const sender = { caller, region: scope.region, tlsVersion: NEWEST_TLS };
  if (await findResource('kms', ['CreateGrant', { ...grantRequest(key) }], sender)) return false;
  const id = assertDefined(parseKeyId(key.keyArn.slice(key.keyArn.indexOf('/') + 1)), 'key id');
  return (await rows.get(keyTable, keyRowId(scope, id))) !== undefined;
}

/** Retires grants. KMS denies access to a grant that no longer exists, so that refusal is ignored. */
export async function retireGrants(ec2: Invoker, grants: readonly Grant[]): Promise<void> {
  for (const { keyArn, grantId } of grants)
    await callKms(ec2, asService(keyArn, keyArn), 'RetireGrant', { KeyId: keyArn, GrantId: grantId }).catch(
      ignore('AccessDeniedException'),
    );
}

/** Decrypts a data key under its grant, for the resource `arn`. Disposing of the result erases the key. */
export async function openKey(ec2: Invoker, key: ImageKey | undefined, arn: string) {
  const opened =
    key &&
    (await callKms(ec2, asService(key.keyArn, arn), 'Decrypt', {
      KeyId: key.keyArn,
      CiphertextBlob: Buffer.from(key.wrapped, 'base64'),
      EncryptionContext: contextOf(key),
    }));
  return { bytes: opened?.Plaintext, [Symbol.dispose]: () => void opened?.Plaintext?.fill(0) };
}

/** Returns the owner of a volume or snapshot, and the owners of the KMS keys that it needs. */
export const accountsBehind = ({ account, dataKey, copy }: ImageRecord): readonly string[] => [
  account,
  ...[dataKey, copy?.sourceKey].flatMap((key) => (key ? scopeOf(key.keyArn).account : [])),
];
