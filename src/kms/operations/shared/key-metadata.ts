/** Formats a KMS key as the KeyMetadata structure of API responses. */

import type {
  CustomerMasterKeySpec,
  KeyMetadata,
  KeyUsageType,
  MultiRegionConfiguration,
} from '@lockholm/base/aws/shapes/kms';
import { keyArn, type Region } from '@lockholm/base/ids';
import { isPermanent, isUsableMaterial } from '../../lifecycle/imported-material.ts';
import { type KeyWithStore, stateOf } from '../../lifecycle/key-states.ts';
import { isReplica, regionsOf } from '../../lifecycle/related-keys.ts';
import { arnOf, currentMaterialIfAny, type KeyRecord, storeIdOf } from '../../model/key.ts';
import { algorithmsOf } from '../../requests/key-rule.ts';
import { materialIdMember } from './material-id-member.ts';

const algorithmMembers: Readonly<Record<KeyUsageType, keyof KeyMetadata>> = {
  ENCRYPT_DECRYPT: 'EncryptionAlgorithms',
  SIGN_VERIFY: 'SigningAlgorithms',
  GENERATE_VERIFY_MAC: 'MacAlgorithms',
  KEY_AGREEMENT: 'KeyAgreementAlgorithms',
  ENCAPSULATE_DECAPSULATE: 'EncapsulationAlgorithms',
};

/** Returns the spec, usage and algorithm members that KeyMetadata and GetPublicKey share. */
export const keySpecMembers = (key: Pick<KeyRecord, 'keySpec' | 'usage'>) => ({
  // This is the deprecated name of KeySpec. The cast is needed because its enum lacks the newer specs.
  CustomerMasterKeySpec: key.keySpec as CustomerMasterKeySpec,
  KeySpec: key.keySpec,
  KeyUsage: key.usage,
  [algorithmMembers[key.usage]]: algorithmsOf(key),
});

/** Returns the KeyMetadata at `time`, for DescribeKey, CreateKey and ReplicateKey. */
export function keyMetadata(stored: KeyWithStore, time: number): KeyMetadata {
  const { value: key, store } = stored;
  const arn = arnOf(key);
  const state = stateOf(stored, time);
  const current = currentMaterialIfAny(key);
  return {
    AWSAccountId: key.account,
    KeyId: key.id,
    Arn: arn,
    CreationDate: key.created,
    Enabled: state === 'Enabled',
    Description: key.description,
    KeyState: state,
    ...(key.deletionDate === undefined ? {} : { DeletionDate: key.deletionDate }),
    ...(key.deletionWindow !== undefined && { PendingDeletionWindowInDays: key.deletionWindow }),
    ...(storeIdOf(key) !== undefined && { CustomKeyStoreId: storeIdOf(key) }),
    ...(store?.type === 'AWS_CLOUDHSM' && { CloudHsmClusterId: store.clusterId }),
    ...(key.inExternalStore && { XksKeyConfiguration: { Id: key.inExternalStore.xksKeyId } }),
    Origin: key.origin,
    KeyManager: key.manager,
    ...keySpecMembers(key),
    MultiRegion: key.multiRegion,
    ...(key.multiRegion && { MultiRegionConfiguration: multiRegionConfiguration(key) }),
    ...expiration(key, time),
    ...(current === undefined ? {} : materialIdMember(key, current.id, 'CurrentKeyMaterialId')),
  };
}

/** Returns the member of KeyMetadata that lists the primary key and its replicas. */
function multiRegionConfiguration(key: KeyRecord): MultiRegionConfiguration {
  const { primary, replicas } = regionsOf(key);
  const shown = (region: Region) => ({
    Arn: keyArn({ account: key.account, region }, key.id),
    Region: region,
  });
  return {
    MultiRegionKeyType: isReplica(key) ? 'REPLICA' : 'PRIMARY',
    PrimaryKey: shown(primary),
    ReplicaKeys: replicas.map(shown),
  };
}

/**
 * Returns the expiry members of KeyMetadata, from the earliest expiry of the usable materials that are not
 * pending rotation.
 */
function expiration(key: KeyRecord, time: number): Pick<KeyMetadata, 'ExpirationModel' | 'ValidTo'> {
  if (key.origin !== 'EXTERNAL') return {};
  const usable = key.materials.filter((each) => isPermanent(each) && isUsableMaterial(each, time));
  const dates = usable.flatMap(({ imported }) => imported?.validTo ?? []);
  if (dates.length > 0) return { ExpirationModel: 'KEY_MATERIAL_EXPIRES', ValidTo: Math.min(...dates) };
  return usable.length > 0 ? { ExpirationModel: 'KEY_MATERIAL_DOES_NOT_EXPIRE' } : {};
}
