import type { KeyMetadata } from '@lockholm/base/aws/shapes/kms';
import { keyArn, newKeyId, type Region } from '@lockholm/base/ids';
import { alreadyExists, unsupported } from '../errors.ts';
import { isReplica, regionsOf } from '../lifecycle/related-keys.ts';
import { putReplica, replicaOf } from '../lifecycle/replica.ts';
import { arnOf, type KeyRecord } from '../model/key.ts';
import type { StoredKey } from '../model/key-lookup.ts';
import { custom } from '../operation.ts';
import type { ConditionSource } from '../requests/condition-keys.ts';
import { type FoundKey, findKey, keyTarget, requireFound } from '../requests/find-key.ts';
import { newKeyPolicy } from '../requests/key-policy.ts';
import { requireKey } from '../requests/key-rule.ts';
import { policyText } from '../requests/policy-text.ts';
import { keyMetadata } from './shared/key-metadata.ts';
import { requireMultiRegion, requireServed } from './shared/multi-region.ts';
import { newKeyTagTarget, requireValidTags } from './shared/tags.ts';

const rule = { action: 'kms:ReplicateKey', state: 'enabled' } as const;

interface Replication {
  readonly primary: FoundKey;
  readonly region: Region;
  /** The properties of the replica that policies can test. */
  readonly newKey: ConditionSource['newKey'];
}

/**
 * Creates a replica of a multi-Region key. The caller needs kms:ReplicateKey on the primary key, and
 * kms:CreateKey in the replica's Region. Source: KMS API reference, "ReplicateKey".
 */
export const replicateKey = custom('ReplicateKey', {
  readOnly: false,
  audit: ['KeyId', 'ReplicaRegion', 'Description', 'BypassPolicyLockoutSafetyCheck', 'Policy', 'Tags'],
  conditions: {
    'kms:BypassPolicyLockoutSafetyCheck': 'BypassPolicyLockoutSafetyCheck',
    'kms:ReplicaRegion': 'ReplicaRegion',
  },
  async find(input, call, kms): Promise<Replication> {
    const primary = await findKey(input.KeyId, 'id-or-arn', call, kms);
    const region = requireServed(input.ReplicaRegion, kms);
    const key = primary.key?.value;
    const newKey = key && { ...key, regions: regionsOf(key), region, tags: input.Tags ?? [] };
    return { primary, region, newKey };
  },
  targets: ({ primary, region, newKey }, call) => [
    keyTarget(primary, rule.action, call),
    {
      action: 'kms:CreateKey',
      resource: '*',
      account: call.account,
      region,
      subject: { newKey },
      members: { 'kms:BypassPolicyLockoutSafetyCheck': 'BypassPolicyLockoutSafetyCheck' },
    },
  ],
  async alsoNeeds({ KeyId, Tags: tags = [], ReplicaRegion }, call, kms) {
    const region = requireServed(ReplicaRegion, kms);
    // A replica has the id of its primary key.
    const id = (await findKey(KeyId, 'id-or-arn', call, kms)).key?.value.id ?? newKeyId(true);
    return newKeyTagTarget(tags, { account: call.account, region }, id).map((target) => ({
      ...target,
      region,
    }));
  },
  async run(input, call, { primary: found, region, newKey }, kms) {
    const primary = requireFound(found);
    requirePrimary(primary);
    requireKey(primary, rule, undefined, call);
    const accountRegion = { account: call.account, region };
    if ((await kms.keys.get(accountRegion, primary.value.id)) !== undefined)
      throw alreadyExists('You can create only one replica of each primary key in each AWS Region.');
    const { Description: description = '', Tags: tags = [] } = input;
    const policy = await newKeyPolicy(
      input,
      { arn: keyArn(accountRegion, primary.value.id), newKey },
      call,
      kms,
    );
    requireValidTags(tags);
    const replica = replicaOf(primary.value, { region, description, policy, tags }, call.time);
    const unclaim = await kms.keyQuota.claim(accountRegion, call.time);
    try {
      call.record.resources.push(arnOf(replica));
      call.record.responseElements = { replicaKeyMetadata: { keyId: replica.id, arn: arnOf(replica) } };
      await call.commit(await putReplica(kms, primary, replica, call));
    } catch (error) {
      unclaim();
      throw error;
    }
    return {
      ReplicaKeyMetadata: asCreating(replica, call.time),
      ReplicaPolicy: policyText(await kms.principals.toArns(policy)),
      ...(tags.length > 0 && { ReplicaTags: tags }),
    };
  },
});

function requirePrimary({ value: key }: StoredKey): void {
  requireMultiRegion(key);
  if (isReplica(key)) throw unsupported(`${arnOf(key)} is not a multi-region primary key.`);
}

/**
 * Returns the replica's metadata with the state Creating, as AWS does. On this server the replica is already
 * usable.
 */
function asCreating(replica: KeyRecord, time: number): KeyMetadata {
  const { CurrentKeyMaterialId: _, ...metadata } = keyMetadata({ value: replica }, time);
  return { ...metadata, KeyState: 'Creating', Enabled: false };
}
