import { parseRegion } from '@lockholm/base/ids';
import { joinChanges } from '@lockholm/platform/database/table';
import { invalidState, validationError } from '../errors.ts';
import { isReplica, regionsOf, replaceWithRelatedKeys, withPrimary } from '../lifecycle/related-keys.ts';
import { arnOf, type KeyRecord } from '../model/key.ts';
import type { StoredKey } from '../model/key-lookup.ts';
import { custom } from '../operation.ts';
import { type FoundKey, findKey, keyTarget, requireFound } from '../requests/find-key.ts';
import { requireKey } from '../requests/key-rule.ts';
import { requireMultiRegion } from './shared/multi-region.ts';

const rule = { action: 'kms:UpdatePrimaryRegion', state: 'enabled' } as const;

interface Update {
  readonly primary: FoundKey;
  /** The key that is to become the primary key. */
  readonly replica: StoredKey | undefined;
}

/**
 * Makes a replica the primary key of a multi-Region key. The caller needs permission on both keys. Source:
 * KMS API reference, "UpdatePrimaryRegion".
 */
export const updatePrimaryRegion = custom('UpdatePrimaryRegion', {
  readOnly: false,
  audit: ['KeyId', 'PrimaryRegion'],
  conditions: { 'kms:PrimaryRegion': 'PrimaryRegion' },
  async find(input, call, kms): Promise<Update> {
    const primary = await findKey(input.KeyId, 'id-or-arn', call, kms);
    const region = parseRegion(input.PrimaryRegion);
    const key = primary.key?.value;
    const isOther = region !== undefined && key !== undefined && regionsOf(key).replicas.includes(region);
    return { primary, replica: isOther ? await kms.keys.get({ ...key, region }, key.id) : undefined };
  },
  targets: ({ primary, replica }, call) => [
    keyTarget(primary, rule.action, call),
    ...(replica === undefined ? [] : [replicaTarget(replica.value)]),
  ],
  async run(_input, call, { primary: found, replica }, kms) {
    const primary = requireFound(found);
    const key = primary.value;
    requireMultiRegion(key);
    if (isReplica(key)) throw invalidState(`${arnOf(key)} is not a multi-Region primary key.`);
    requireKey(primary, rule, undefined, call);
    if (replica === undefined)
      throw validationError(`${key.id} does not have a replica key in the specified Region.`);
    requireKey(replica, rule, undefined, call);
    const regions = withPrimary(regionsOf(key), replica.value.region);
    const { rotation } = key;
    const oldTimer = await kms.timers.cancelRotation(kms.rows, key, call.time);
    const timer = rotation.enabled ? kms.timers.rotateAt(replica.value, rotation.next) : {};
    await call.commit(joinChanges(await replaceWithRelatedKeys(primary, { regions }, kms), oldTimer, timer));
  },
});

const replicaTarget = (key: KeyRecord) => ({
  action: rule.action,
  resource: arnOf(key),
  account: key.account,
  region: key.region,
  policy: key.policy,
  policyIsRequired: true,
  subject: { key },
});
