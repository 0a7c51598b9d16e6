/**
 * Applies the `keys` section of an init file, which declares resources that the server creates at startup.
 * Creates or updates each KMS key, with its aliases and imported key material.
 */

import { wrapMaterial } from '@lockholm/base/crypto/import-wrapping';
import { ServiceError } from '@lockholm/base/errors';
import type { Fields } from '@lockholm/platform/api/services';
import { type InitCalls, ignoreErrors } from '@lockholm/platform/service/init/calls';
import { isDifferentPolicy, newTags } from '@lockholm/platform/service/init/compare';
import type { InitHistory } from '@lockholm/platform/service/init/history';
import type { InitSection } from '@lockholm/platform/service/init/section';
import { members, policy, policyProblems, region, tags } from '@lockholm/platform/service/init/section';
import Type, { type Static } from 'typebox';
import { MATERIAL_TAG } from './operations/shared/chosen-key.ts';

const key = Type.Object(
  {
    aliases: Type.Optional(
      Type.Array(Type.String({ pattern: '^alias/.' }), { description: 'Such as alias/orders.' }),
    ),
    id: Type.Optional(
      Type.String({
        pattern: '^[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}$',
        description: 'Only with --dev.',
      }),
    ),
    region,
    description: Type.Optional(Type.String()),
    spec: Type.Optional(Type.String({ description: 'KeySpec of the KMS API. Default: SYMMETRIC_DEFAULT.' })),
    usage: Type.Optional(Type.String({ description: 'KeyUsage of the KMS API.' })),
    material: Type.Optional(
      Type.String({
        pattern: '^[A-Za-z0-9+/]+={0,2}$',
        description:
          'Key material in base64, which is imported: 32 bytes for a symmetric key, PKCS #8 for a key pair.',
      }),
    ),
    policy: Type.Optional(policy('The key policy. Default: the account’s root and its policies decide.')),
    tags,
    rotate: Type.Optional(Type.Boolean({ description: 'Whether the key is rotated automatically.' })),
    enabled: Type.Optional(Type.Boolean()),
  },
  members,
);

type InitKey = Static<typeof key>;

export const sections: readonly InitSection<InitKey>[] = [
  {
    name: 'keys',
    item: key,
    secrets: ['material'],
    devOnly: { id: 'the id of a key', [`tags/${MATERIAL_TAG}`]: 'key material in a tag' },
    *problems({ aliases = [], id, policy }, path) {
      yield* policyProblems([...path, 'policy'], policy, 'key');
      if (aliases.length === 0 && id === undefined)
        yield { path, message: `${path.join('.')} needs an alias or an id, to identify it on later starts` };
    },
    apply: (item, calls, { history }) => applyKey(item, calls, history),
  },
];

interface KeyMetadata {
  readonly KeyId: string;
  readonly KeyState: string;
  readonly Description?: string;
  readonly Origin: string;
}

/** Creates or updates a key, with its imported material, aliases, rotation and state. */
async function applyKey(wanted: InitKey, calls: InitCalls, history: InitHistory): Promise<void> {
  const found = await findKey(wanted, calls);
  if (wanted.material !== undefined) await refuseSecondImport(wanted, found, calls, history);
  const key = found ?? (await createKey(wanted, calls));
  const { KeyId } = key;
  if (wanted.material !== undefined && key.KeyState === 'PendingImport')
    await importMaterial(KeyId, wanted.material, calls);
  if (found !== undefined) await changeKey(found, wanted, calls);
  await applyAliases(KeyId, wanted.aliases ?? [], calls);
  if (wanted.material !== undefined) for (const step of importSteps(wanted, calls)) await history.add(step);
  if (wanted.rotate === true && !(found && (await isRotated(KeyId, calls))))
    await calls.call('kms.EnableKeyRotation', { KeyId });
  const isEnabled = found === undefined || found.KeyState !== 'Disabled';
  if (wanted.enabled !== undefined && wanted.enabled !== isEnabled)
    await calls.call(wanted.enabled ? 'kms.EnableKey' : 'kms.DisableKey', { KeyId });
}

/**
 * Returns the names under which an import is recorded in the init history, which persists across restarts.
 */
const importSteps = ({ aliases = [] }: InitKey, { account, region }: InitCalls): readonly string[] =>
  aliases.map((alias) => `imported/${account}/${region}/${alias}`);

/**
 * Rejects if an import would bring back material that the tenant has deleted, either by itself or by deleting
 * its key.
 */
async function refuseSecondImport(
  wanted: InitKey,
  found: KeyMetadata | undefined,
  calls: InitCalls,
  history: InitHistory,
): Promise<void> {
  if (found !== undefined && found.KeyState !== 'PendingImport') return;
  const recorded = await Promise.all(importSteps(wanted, calls).map((step) => history.has(step)));
  if (recorded.includes(true) || (found !== undefined && (await hasHadMaterial(found, calls))))
    throw new ServiceError(
      'KMSInvalidStateException',
      'The key, its alias or its material was deleted, so the material is not imported again. ' +
        'Remove the key from the file, or import the material yourself.',
    );
}

async function hasHadMaterial({ KeyId }: KeyMetadata, calls: InitCalls): Promise<boolean> {
  const input = { KeyId, IncludeKeyMaterial: 'ALL_KEY_MATERIAL' };
  const { Rotations } = await calls.call<{ Rotations: readonly object[] }>('kms.ListKeyRotations', input);
  return Rotations.length > 0;
}

/** Finds the key by its id, or else by the first of its aliases that exists. */
async function findKey({ id, aliases = [] }: InitKey, calls: InitCalls): Promise<KeyMetadata | undefined> {
  for (const KeyId of id === undefined ? aliases : [id]) {
    const describing = calls.call<{ KeyMetadata: KeyMetadata }>('kms.DescribeKey', { KeyId });
    const found = await ignoreErrors(['NotFoundException'], describing);
    if (found !== undefined) return found.KeyMetadata;
  }
  return undefined;
}

async function createKey(wanted: InitKey, calls: InitCalls): Promise<KeyMetadata> {
  const { id, description, spec, usage, material, policy, tags = {} } = wanted;
  const input: Fields = {
    Tags: Object.entries(tags).map(([TagKey, TagValue]) => ({ TagKey, TagValue })),
    ...(description !== undefined && { Description: description }),
    ...(spec !== undefined && { KeySpec: spec }),
    ...(usage !== undefined && { KeyUsage: usage }),
    ...(material !== undefined && { Origin: 'EXTERNAL' }),
    ...(policy !== undefined && { Policy: JSON.stringify(policy) }),
  };
  return (await calls.call<{ KeyMetadata: KeyMetadata }>('kms.CreateKey', input, id)).KeyMetadata;
}

const isRotated = async (KeyId: string, calls: InitCalls): Promise<boolean> =>
  (await calls.call<{ KeyRotationEnabled: boolean }>('kms.GetKeyRotationStatus', { KeyId }))
    .KeyRotationEnabled;

async function importMaterial(KeyId: string, material: string, calls: InitCalls): Promise<void> {
  const { PublicKey, ImportToken } = await calls.call<{ PublicKey: Uint8Array; ImportToken: Uint8Array }>(
    'kms.GetParametersForImport',
    { KeyId, WrappingAlgorithm: 'RSA_AES_KEY_WRAP_SHA_256', WrappingKeySpec: 'RSA_2048' },
  );
  const EncryptedKeyMaterial = wrapMaterial(PublicKey, Buffer.from(material, 'base64'));
  const ExpirationModel = 'KEY_MATERIAL_DOES_NOT_EXPIRE';
  await calls.call('kms.ImportKeyMaterial', { KeyId, ImportToken, EncryptedKeyMaterial, ExpirationModel });
}

async function changeKey(
  { KeyId, Description = '' }: KeyMetadata,
  { description, policy, tags }: InitKey,
  calls: InitCalls,
): Promise<void> {
  if (description !== undefined && description !== Description)
    await calls.call('kms.UpdateKeyDescription', { KeyId, Description: description });
  if (policy !== undefined) {
    const { Policy } = await calls.call<{ Policy: string }>('kms.GetKeyPolicy', { KeyId });
    if (isDifferentPolicy(policy, Policy))
      await calls.call('kms.PutKeyPolicy', { KeyId, Policy: JSON.stringify(policy) });
  }
  if (tags === undefined) return;
  const { Tags } = await calls.call<{
    Tags: readonly { readonly TagKey: string; readonly TagValue: string }[];
  }>('kms.ListResourceTags', { KeyId });
  const shown = Tags.map(({ TagKey, TagValue }) => ({ Key: TagKey, Value: TagValue }));
  // Skip the tag that carries key material: only CreateKey keeps it out of the key's tags and the audit log.
  const missing = newTags(tags, shown)
    .filter(({ Key }) => Key !== MATERIAL_TAG)
    .map(({ Key, Value }) => ({ TagKey: Key, TagValue: Value }));
  if (missing.length > 0) await calls.call('kms.TagResource', { KeyId, Tags: missing });
}

async function applyAliases(KeyId: string, aliases: readonly string[], calls: InitCalls): Promise<void> {
  for (const AliasName of aliases) {
    const describing = calls.call<{ KeyMetadata: KeyMetadata }>('kms.DescribeKey', { KeyId: AliasName });
    const found = await ignoreErrors(['NotFoundException'], describing);
    if (found?.KeyMetadata.KeyId === KeyId) continue;
    const operation = found === undefined ? 'kms.CreateAlias' : 'kms.UpdateAlias';
    await calls.call(operation, { AliasName, TargetKeyId: KeyId });
  }
}
