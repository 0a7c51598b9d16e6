import type { KeyKind } from '../../../../base/aws/key-specs.ts';
import type { CreateKeyRequest, KeySpec } from '../../../../base/aws/shapes/kms.ts';
import { keyArn, newKeyId } from '../../../../base/ids.ts';
import type { LockholmAction } from '../../../../policy/own-actions.ts';
import { joinChanges } from '../../../platform/database/table.ts';
import { unsupported, validationError } from '../errors.ts';
import { onAccount } from '../handler.ts';
import { arnOf } from '../key.ts';
import type { AnyKeyStore } from '../key-store.ts';
import type { Kms, KmsCall } from '../kms.ts';
import {
  claimKeyId,
  requestedMigration,
  requireMigratable,
  withoutMigrationTags,
} from '../migration/key-ids.ts';
import {
  type NewKey,
  type NewKeyTraits,
  newChosenKey,
  newEmptyKey,
  newKey,
  newKeyInExternalStore,
  newKeyInStore,
} from '../new-key.ts';
import { keyMetadata } from '../responses/key-metadata.ts';
import {
  chosenKeyId,
  chosenMaterial,
  explainUnfitMaterial,
  withoutChosenMaterial,
} from '../rules/chosen-key.ts';
import { newKeyPolicy } from '../rules/key-policy.ts';
import { requireKind, requireSpecOrigin } from '../rules/key-specs.ts';
import { connectedExternalStore, connectedStore, requireTwoHsms } from '../rules/key-stores.ts';
import { newKeyTagTarget, requireValidTags } from '../rules/tags.ts';

/** KMS API reference, "CreateKey". */
export const createKey = onAccount('CreateKey', {
  readOnly: false,
  audit: [
    'Description',
    'KeyUsage',
    'KeySpec',
    'CustomerMasterKeySpec',
    'Origin',
    'CustomKeyStoreId',
    'XksKeyId',
    'MultiRegion',
    'BypassPolicyLockoutSafetyCheck',
    'Policy',
    'Tags',
  ],
  conditions: { 'kms:BypassPolicyLockoutSafetyCheck': 'BypassPolicyLockoutSafetyCheck' },
  newKey: requestedKey,
  modelled: withoutChosenMaterial,
  alsoNeeds(input, call) {
    const chosen = requestedMigration(input)?.id;
    const tagging = newKeyTagTarget(
      withoutMigrationTags(input.Tags),
      call,
      chosen ?? newKeyId(input.MultiRegion),
    );
    if (chosen === undefined) return tagging;
    return [
      ...tagging,
      {
        action: 'lockholm:ChooseKeyId' satisfies LockholmAction,
        resource: keyArn(call, chosen),
        account: call.account,
      },
    ];
  },
  async run(input, call, kms) {
    const kind = requireSupportedKind(input);
    const migrated = requestedMigration(input);
    if (migrated) requireMigratable(kind.keySpec, input.Origin);
    // If the key has no id yet, check against a random ARN, which only a wildcard can match.
    const arn = keyArn(call, migrated?.id ?? newKeyId(input.MultiRegion));
    const policy = await newKeyPolicy(input, { arn, newKey: requestedKey(input, call) }, call, kms);
    const tags = withoutMigrationTags(withoutChosenMaterial(input, kms).Tags);
    requireValidTags(tags);
    const id = migrated?.id ?? (await chosenKeyId(call, input, kms));
    const idClaim = migrated ? await claimKeyId(kms.rows, call.account, migrated, call.time) : {};
    const traits = {
      ...kind,
      ...(id && { id }),
      account: call.account,
      region: call.region,
      manager: 'CUSTOMER',
      description: input.Description ?? '',
      multiRegion: input.MultiRegion ?? false,
      policy,
      tags,
    } as const;
    const unclaim = await kms.keyQuota.claim(call, call.time);
    try {
      const { record, change, store } = await buildKey(input, traits, call, kms);
      call.record.resources.push(arnOf(record));
      call.record.responseElements = { keyId: arnOf(record) };
      await call.commit(joinChanges(change, idClaim));
      return { KeyMetadata: keyMetadata({ value: record, ...(store && { store }) }, call.time) };
    } catch (error) {
      unclaim();
      throw error;
    }
  },
});

/** Returns the properties of the new key that policies can test. */
function requestedKey(input: CreateKeyRequest, { region }: KmsCall) {
  return {
    region,
    keySpec: specOf(input),
    usage: input.KeyUsage ?? 'ENCRYPT_DECRYPT',
    origin: input.Origin ?? 'AWS_KMS',
    multiRegion: input.MultiRegion ?? false,
    tags: withoutMigrationTags(input.Tags),
  };
}

async function buildKey(
  input: CreateKeyRequest,
  traits: NewKeyTraits,
  call: KmsCall,
  kms: Kms,
): Promise<NewKey & { readonly store?: AnyKeyStore }> {
  const { Origin: origin, CustomKeyStoreId: id, XksKeyId: xksKeyId } = input;
  const material = chosenMaterial(input, kms);
  if (material !== undefined) return newChosenKey(kms, traits, call, material).catch(explainUnfitMaterial);
  if (origin === 'EXTERNAL') return newEmptyKey(traits, call);
  if (id === undefined) return newKey(kms, traits, call);
  if (xksKeyId !== undefined) {
    const stored = await connectedExternalStore(id, call, kms);
    return { ...(await newKeyInExternalStore(kms, traits, { stored, xksKeyId }, call)), store: stored.value };
  }
  if (await kms.keyStores.getExternal(call, id))
    throw validationError(`Keys in custom key store ${id} must have the origin EXTERNAL_KEY_STORE.`);
  const store = await connectedStore(id, call, kms);
  await requireTwoHsms(store.value, kms.clusters);
  return { ...(await newKeyInStore(kms, traits, store, call)), store: store.value };
}

const specOf = ({ KeySpec, CustomerMasterKeySpec }: CreateKeyRequest): KeySpec =>
  KeySpec ?? CustomerMasterKeySpec ?? 'SYMMETRIC_DEFAULT';

/**
 * Values that AWS refuses get its error. Values that are not supported yet get UnsupportedOperationException.
 */
function requireSupportedKind(input: CreateKeyRequest): KeyKind {
  if (input.KeySpec !== undefined && input.CustomerMasterKeySpec !== undefined)
    throw validationError(
      'You cannot specify KeySpec and CustomerMasterKeySpec in the same request. CustomerMasterKeySpec is deprecated.',
    );
  const spec = specOf(input);
  const kind = requireKind(spec, input.KeyUsage);
  requireSpecOrigin(spec, input.Origin ?? 'AWS_KMS', input.MultiRegion ?? false);
  requireOrigin(input);
  return kind;
}

function requireOrigin({
  Origin: origin = 'AWS_KMS',
  CustomKeyStoreId: store,
  XksKeyId: xksKey,
  MultiRegion: multiRegion,
}: CreateKeyRequest): void {
  const inStore = origin === 'AWS_CLOUDHSM' || origin === 'EXTERNAL_KEY_STORE';
  if (inStore && store === undefined)
    throw validationError(`You must specify a CustomKeyStoreId for keys with origin ${origin}.`);
  if (!inStore && store !== undefined)
    throw validationError(`CustomKeyStoreId cannot be specified for keys with origin ${origin}.`);
  if (origin !== 'EXTERNAL_KEY_STORE' && xksKey !== undefined)
    throw validationError(`XksKeyId cannot be specified for keys with origin ${origin}.`);
  if (origin === 'EXTERNAL_KEY_STORE' && xksKey === undefined)
    throw validationError(`You must specify an XksKeyId for keys with origin ${origin}.`);
  // In the path of a request to the proxy, these would name a folder.
  if (xksKey === '.' || xksKey === '..') throw validationError(`XksKeyId cannot be "${xksKey}".`);
  if (inStore && multiRegion === true)
    throw unsupported('Keys in custom key stores cannot be multi-Region keys.');
}
