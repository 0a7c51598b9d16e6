/** Writes migrated KMS keys to the destination, with their aliases, policies, grants, tags and states. */
import type { CreateKeyRequest, KeyMetadata, KMS } from '@aws-sdk/client-kms';
import { KEY_ID_TAG, KEY_SOURCE_TAG } from '../../../base/aws/migration.ts';
import { ignoring } from '../../sdk/errors.ts';
import { type ItemOf, lastPartOf, type Values } from '../items.ts';
import { interimKeyPolicy } from '../permissions/interim.ts';
import { allPages } from '../read/inventory.ts';
import { isReplica, isSymmetric } from '../read/keys.ts';
import { MaterialMissing, policyText, type WriteContext, type Writers, without } from './writer.ts';

type KeyKind =
  | 'key'
  | 'description'
  | 'key-tags'
  | 'alias'
  | 'material'
  | 'rotation'
  | 'grant'
  | 'disabled'
  | 'key-policy';

async function createKey({ arn, region, needs }: ItemOf<'key'>, key: Values['key'], context: WriteContext) {
  const { from, to, source, sourceArn } = context;
  const closed = { Policy: policyText(interimKeyPolicy(to.identity)), BypassPolicyLockoutSafetyCheck: true };
  if (isReplica(source.keys.get(sourceArn))) {
    const [KeyId = ''] = needs ?? [];
    // Replicate only a key that this migration has copied. Otherwise a hostile source could replicate any key
    // of the destination, under a policy of its choice.
    if (context.records.get(KeyId)?.state !== 'done')
      throw new Error(`its primary key ${KeyId} must be migrated first`);
    return to.kms(KeyId.split(':')[3]).replicateKey({ KeyId, ReplicaRegion: region, ...closed });
  }
  const Tags = [
    { TagKey: KEY_ID_TAG, TagValue: lastPartOf(arn) },
    { TagKey: KEY_SOURCE_TAG, TagValue: from.name },
  ];
  const kms = to.kms(region);
  return kms.createKey({ ...key, ...(await originOf(kms, key, context.keyStore)), ...closed, Tags });
}

async function originOf(
  kms: KMS,
  key: Values['key'],
  keyStore: string | undefined,
): Promise<CreateKeyRequest> {
  if (!isSymmetric(key)) return { Origin: 'EXTERNAL' };
  if (keyStore === undefined || key.MultiRegion) return {};
  const pages = await allPages(
    (Marker) => kms.describeCustomKeyStores({ Marker }),
    (page) => page.NextMarker,
  );
  const store = pages
    .flatMap((page) => page.CustomKeyStores ?? [])
    .find((each) => each.CustomKeyStoreName === keyStore || each.CustomKeyStoreId === keyStore);
  if (store?.CloudHsmClusterId === undefined)
    throw new Error(`its Region has no custom key store ${keyStore} with HSMs`);
  return { Origin: 'AWS_CLOUDHSM', CustomKeyStoreId: store.CustomKeyStoreId };
}

/** Returns a fingerprint of a key's material: the public key, or the MAC of a fixed message. */
async function fingerprintOf(
  kms: KMS,
  KeyId: string,
  { MacAlgorithms }: Partial<KeyMetadata>,
): Promise<string> {
  const [MacAlgorithm] = MacAlgorithms ?? [];
  const Message = Buffer.from('lockholm migrate compares the material of this key');
  const bytes = MacAlgorithm
    ? (await kms.generateMac({ KeyId, MacAlgorithm, Message })).Mac
    : (await kms.getPublicKey({ KeyId })).PublicKey;
  return Buffer.from(bytes ?? []).toString('hex');
}

export const keyWriters: Writers<KeyKind> = {
  /**
   * Creates a key, or disables it if the source has deleted it. The copy is never deleted, because
   * ciphertexts may need it.
   */
  async key(item, present, context) {
    if (item.value === undefined) await context.to.kms(item.region).disableKey({ KeyId: item.arn });
    else if (present === undefined) await createKey(item, item.value, context);
  },

  description: ({ arn: KeyId, region, value = '' }, _, { to }) =>
    to.kms(region).updateKeyDescription({ KeyId, Description: value }),

  async 'key-tags'({ arn: KeyId, region, value = {} }, present, { to }) {
    const TagKeys = without(Object.keys(present ?? {}), Object.keys(value));
    const Tags = Object.entries(value).map(([TagKey, TagValue]) => ({ TagKey, TagValue }));
    if (TagKeys.length > 0) await to.kms(region).untagResource({ KeyId, TagKeys });
    if (Tags.length > 0) await to.kms(region).tagResource({ KeyId, Tags });
  },

  alias({ arn, region, value: TargetKeyId }, present, { to }) {
    const AliasName = arn.slice(arn.indexOf(':alias/') + 1);
    if (TargetKeyId === undefined) return to.kms(region).deleteAlias({ AliasName });
    if (present === undefined) return to.kms(region).createAlias({ AliasName, TargetKeyId });
    return to.kms(region).updateAlias({ AliasName, TargetKeyId });
  },

  /** Checks that the user has imported the source's key material. Nothing is written. */
  async material({ arn, region }, _, { from, to, source, sourceArn }) {
    const key = source.keys.get(sourceArn) ?? {};
    const here = await fingerprintOf(to.kms(region), arn, key).catch(ignoring('KMSInvalidStateException'));
    if (!here || here !== (await fingerprintOf(from.kms(region), sourceArn, key)))
      throw new MaterialMissing();
  },

  rotation: ({ arn: KeyId, region, value }, _, { to }) =>
    value === undefined
      ? to.kms(region).disableKeyRotation({ KeyId })
      : to.kms(region).enableKeyRotation({ KeyId, RotationPeriodInDays: value }),

  async grant({ arn: KeyId, name, region, value }, _, { to, here }) {
    if (value !== undefined) await to.kms(region).createGrant({ KeyId, ...value });
    else
      for (const GrantId of here.grantIds.get(name) ?? [])
        await to.kms(region).revokeGrant({ KeyId, GrantId });
  },

  disabled: ({ arn: KeyId, region, value }, _, { to }) =>
    value ? to.kms(region).disableKey({ KeyId }) : to.kms(region).enableKey({ KeyId }),

  async 'key-policy'({ arn: KeyId, region, value }, _, { to, isSupplied }) {
    if (value === undefined)
      throw new Error('no statement of the key policy can be copied, so the key needs a new policy');
    const Policy = policyText(value);
    // Keep the lockout check for a policy that the user edited, so that a mistake cannot make the key
    // unmanageable.
    await to
      .kms(region)
      .putKeyPolicy({ KeyId, PolicyName: 'default', Policy, BypassPolicyLockoutSafetyCheck: !isSupplied });
  },
};
