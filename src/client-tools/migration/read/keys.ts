/** Reads the KMS keys of a Region for a migration, with their aliases, policies, grants, tags and states. */
import type { GrantListEntry, KeyMetadata, KMS } from '@aws-sdk/client-kms';
import { digestOf, type Grant, type Tags } from '../items.ts';
import type { Candidate } from '../selection.ts';
import { allPages, forEachConcurrently, type Inventory, toPolicy } from './inventory.ts';

/** These functions return the names under which the inventory records a Region's listings. */
export const keysIn = (region: string): string => `keys in ${region}`;
export const aliasesIn = (region: string): string => `aliases in ${region}`;

/**
 * Tags that have a special meaning to AWS, Lockholm or an emulator. They are not copied, because the source
 * must not control that behaviour.
 */
const RESERVED_TAG = /^(?:aws:|lockholm:|_custom_id_$|_custom_key_material_$)/i;

const nextOf = (page: { Truncated?: boolean | undefined; NextMarker?: string | undefined }) =>
  page.Truncated ? page.NextMarker : undefined;

export async function readKeys(
  kms: KMS,
  region: string,
  isSelected: (key: Candidate) => boolean,
  found: Inventory,
): Promise<void> {
  const keys = (await allPages((Marker) => kms.listKeys({ Marker }), nextOf)).flatMap(
    (page) => page.Keys ?? [],
  );
  const arns = new Map(keys.map(({ KeyId, KeyArn = '' }) => [KeyId, KeyArn]));
  const ofAws = new Set<string>();
  await found.list(aliasesIn(region), async () => {
    const pages = keys.length === 0 ? [] : await allPages((Marker) => kms.listAliases({ Marker }), nextOf);
    for (const { AliasName = '', AliasArn: arn = '', TargetKeyId } of pages.flatMap(
      (page) => page.Aliases ?? [],
    )) {
      const value = arns.get(TargetKeyId?.split('/').at(-1));
      if (value === undefined) continue;
      if (AliasName === 'alias/aws/s3') found.s3Keys.add(value);
      if (AliasName.startsWith('alias/aws/')) ofAws.add(value);
      else found.add({ kind: 'alias', arn, name: arn, region, listing: aliasesIn(region), value });
    }
  });
  await forEachConcurrently(new Set(arns.values()).difference(ofAws), async (arn) => {
    const tags = await found.attempt(`${arn}#tags`, () => readTags(kms, arn));
    if (!isSelected({ kind: 'key', arn, tags })) {
      found.unread.delete(`${arn}#tags`);
      return found.unselected.add(arn);
    }
    const key = await found.attempt(arn, async () => (await kms.describeKey({ KeyId: arn })).KeyMetadata);
    if (key === undefined || key.KeyManager === 'AWS') return found.unread.delete(`${arn}#tags`);
    if (tags) found.add({ kind: 'key-tags', arn, name: `${arn}#tags`, region, value: tags });
    return readKey(kms, { arn, region }, key, found);
  });
}

async function readTags(kms: KMS, KeyId: string): Promise<Tags> {
  const pages = await allPages((Marker) => kms.listResourceTags({ KeyId, Marker }), nextOf);
  const tags = pages
    .flatMap((page) => page.Tags ?? [])
    .filter(({ TagKey = '' }) => !RESERVED_TAG.test(TagKey));
  return Object.fromEntries(tags.map(({ TagKey, TagValue = '' }) => [TagKey, TagValue]));
}

export const isSymmetric = ({ KeySpec = 'SYMMETRIC_DEFAULT' }: Pick<KeyMetadata, 'KeySpec'>): boolean =>
  KeySpec === 'SYMMETRIC_DEFAULT';

export const isReplica = (key: KeyMetadata | undefined): boolean =>
  key?.MultiRegionConfiguration?.MultiRegionKeyType === 'REPLICA';

export const isPendingDeletion = (key: KeyMetadata | undefined): boolean =>
  key?.KeyState === 'PendingDeletion' || key?.KeyState === 'PendingReplicaDeletion';

async function readKey(kms: KMS, place: { arn: string; region: string }, key: KeyMetadata, found: Inventory) {
  const { arn: KeyId, region } = place;
  const part = (word: string) => ({ ...place, name: `${KeyId}#${word}` });
  const { KeySpec = 'SYMMETRIC_DEFAULT', KeyUsage = 'ENCRYPT_DECRYPT', MultiRegion = false } = key;
  found.keys.set(KeyId, key);
  found.add({
    kind: 'key',
    ...place,
    name: KeyId,
    listing: keysIn(region),
    value: { KeySpec, KeyUsage, MultiRegion },
  });
  found.add({ kind: 'description', ...part('description'), value: key.Description || undefined });
  // A key without its imported material or its key store is unusable at the source, so its copy is disabled.
  const isDisabled =
    key.KeyState === 'Disabled' ||
    key.KeyState === 'Unavailable' ||
    isPendingDeletion(key) ||
    (key.KeyState === 'PendingImport' && isSymmetric(key));
  found.add({ kind: 'disabled', ...part('disabled'), value: isDisabled || undefined });
  await found.attempt(part('policy').name, async () => {
    const { Policy } = await kms.getKeyPolicy({ KeyId, PolicyName: 'default' });
    found.add({ kind: 'key-policy', ...part('policy'), value: toPolicy(Policy) });
  });
  if (isSymmetric(key) && key.Origin === 'AWS_KMS' && !isReplica(key) && !isPendingDeletion(key))
    await found.attempt(part('rotation').name, async () => {
      const { KeyRotationEnabled, RotationPeriodInDays = 365 } = await kms.getKeyRotationStatus({ KeyId });
      found.add({
        kind: 'rotation',
        ...part('rotation'),
        value: KeyRotationEnabled ? RotationPeriodInDays : undefined,
      });
    });
  const listing = part('grants').name;
  await found.list(listing, async () => {
    const pages = await allPages((Marker) => kms.listGrants({ KeyId, Marker }), nextOf);
    for (const entry of pages.flatMap((page) => page.Grants ?? [])) {
      const value = grantOf(entry);
      const name = grantName(KeyId, value);
      found.add({ kind: 'grant', ...place, name, listing, value });
      found.grantIds.getOrInsert(name, []).push(entry.GrantId ?? '');
    }
  });
}

/**
 * Returns the item name of a grant. The name is derived from the content, because a copied grant gets a new
 * id.
 */
export const grantName = (key: string, grant: Grant): string => `${key}#grant-${digestOf(grant)}`;

const grantOf = (entry: GrantListEntry): Grant => ({
  Name: entry.Name || undefined,
  GranteePrincipal: entry.GranteePrincipal ?? entry.GranteeServicePrincipal,
  RetiringPrincipal: entry.RetiringPrincipal,
  Operations: entry.Operations,
  // An empty `EncryptionContextEquals` is a constraint too: it allows only the empty encryption context.
  Constraints: Object.values(entry.Constraints ?? {}).some(Boolean) ? entry.Constraints : undefined,
});
